# conda-forge's packages, for machines without Debian or without root: scripts/quickstart.sh --conda
name: gossamer
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gcc=16
  - gxx=16
  - binutils
  - sysroot_linux-64=2.28  # the oldest glibc on which the build runs
  - cmake>=4.4
  - ninja
  - ccache
  - pkg-config
  - python>=3.11
  - pip
  - zeromq
  - cppzmq
  - cereal
  - libboost-devel
  - spdlog
  - nlohmann_json
  - xxhash
  - libutf8proc
  - libhwy
  - libsodium
  - openssl
  # The program; scripts/build_wheel.sh reads up to here.
  - libtorch=*=cpu*
  - openmpi
  - zlib
  - libpng
  - libjpeg-turbo
  - libtiff
  - libwebp-base
  - onnx
  - gnuplot
  - curl
  - make
  # The tests
  - gtest
  - gmock
  - pytorch=*=cpu*
  - numpy
  - pillow
  - scikit-learn
  - pandas
  - cloudpickle
  - matplotlib-base
  - nbclient
  - ipykernel
