# shellcheck shell=bash
# conda-forge's packages in place of Debian's. Once build/conda exists, the scripts that source this file build with it.
conda_root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
conda_prefix=$conda_root/build/conda

has_conda_environment() { [[ -d $conda_prefix ]]; }

# In a login shell these are often functions, and only the variables name the programs.
conda_tool() {
  local tool
  for tool in micromamba "${MAMBA_EXE:-mamba}" "${CONDA_EXE:-conda}"; do command -v "$tool" && return; done
}

# create_environment PREFIX PACKAGE...: does nothing if PREFIX was completed with these packages.
create_environment() {
  local tool reason log=$conda_root/build/logs/${1##*/}.log
  [[ ! -f $1/wanted || $(<"$1/wanted") != "$*" ]] || return 0
  if ! tool=$(conda_tool); then
    reason="conda-forge's packages need micromamba, mamba or conda: install one of them, or load its module"
  elif [[ $1 == *[[:space:]]* ]]; then
    reason="conda-forge's compiler does not work in a path with spaces: move $conda_root"
  else
    echo "Installing conda-forge's packages into $1, with ${tool##*/}"
    mkdir -p "${log%/*}"
    # The earlier one comes back if this fails, as on a node without a network.
    [[ ! -f $1/wanted ]] || { rm -rf "$1.earlier" && mv "$1" "$1.earlier"; }
    rm -rf "$1"
    if "$tool" create --yes --prefix "$1" --override-channels --channel conda-forge "${@:2}" </dev/null >"$log" 2>&1; then
      echo "$*" >"$1/wanted"
      rm -rf "$1.earlier"
      return
    fi
    rm -rf "$1"
    [[ ! -d $1.earlier ]] || mv "$1.earlier" "$1"
    tail -n 20 "$log" >&2
    reason="${tool##*/} failed; see $log"
  fi
  echo "${0##*/}: $reason" >&2
  return 1
}

# The packages in the lines of environment.yml on the standard input.
listed_packages() { sed -n '/^dependencies:/,$ s/^ *- *\([^ #\r]*\).*/\1/p'; }

# leave_to_user PACKAGE...: from now on the environment lacks these, whose files would hide the user's own.
leave_to_user() {
  mkdir -p "$conda_root/build"
  printf '%s\n' "$@" >>"$conda_root/build/own_packages"
}

install_from_conda() {
  local package wanted=() cache=$conda_root/build/release/CMakeCache.txt
  while read -r package; do
    grep -qsxF "${package%%[<=>]*}" "$conda_root/build/own_packages" || wanted+=("$package")
  done < <(listed_packages <"$conda_root/environment.yml")
  create_environment "$conda_prefix" "${wanted[@]}" || return
  # A configuration with another compiler has found other libraries.
  grep -qsF "=$conda_prefix/bin/g++" "$cache" || rm -rf "$cache" "${cache%/*}"/{CMakeFiles,build.ninja}
}

# enter_environment PREFIX: does nothing if there is none.
enter_environment() {
  local prefix=$1
  [[ -d $prefix ]] || return 0
  # Each installation gives the compiler a new date.
  export PATH=$prefix/bin:$PATH CC=$prefix/bin/gcc CXX=$prefix/bin/g++ CCACHE_COMPILERCHECK=content
  # A cluster's modules and other environments set these, for other compilers and Pythons.
  unset CFLAGS CXXFLAGS LDFLAGS CPATH C_INCLUDE_PATH CPLUS_INCLUDE_PATH LIBRARY_PATH PKG_CONFIG_PATH CMAKE_PREFIX_PATH
  unset PYTHONHOME PYTHONPATH
}
