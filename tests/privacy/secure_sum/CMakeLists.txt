gossamer_test(secure_sum_tests LABELS unit short
  SOURCES lying_server_test.cpp parts_test.cpp protocol_test.cpp two_servers_test.cpp
  LINKS gossamer_secure_sum)
