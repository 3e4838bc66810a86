# Split learning and prediction across a cut: devices, their edge, and the frames between them. No libtorch.
gossamer_library(gossamer_split
  SOURCES plan.cpp wire.cpp learner.cpp edge.cpp coordinator.cpp device.cpp device_transport.cpp simulated_devices.cpp
          prediction.cpp cut_choice.cpp
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions gossamer_session
        gossamer_server gossamer_virtual_time gossamer_pipeline)
