foreach(targets checkpoint compression decoder experiment ledger model_file readers secure_sum session site_report state_dict)
  include(${targets}.cmake)
endforeach()
gossamer_fuzzer(split_fuzz SOURCES split_fuzz.cpp LINKS gossamer_split gossamer_engine)
