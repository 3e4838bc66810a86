gossamer_library(gossamer_secure_sum
  SOURCES context.cpp contribution.cpp crypto.cpp key_files.cpp masked_sum.cpp masks.cpp messages.cpp plan.cpp
          roster.cpp second_service.cpp settings.cpp shamir.cpp sum_client.cpp sum_server.cpp two_servers.cpp
  LINKS gossamer_core)
