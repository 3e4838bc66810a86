gossamer_fuzzer(decoder_fuzz SOURCES decoder_fuzz.cpp LINKS gossamer_server)
gossamer_fuzzer(server_fuzz SOURCES server_fuzz.cpp LINKS gossamer_server)
