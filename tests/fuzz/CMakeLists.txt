foreach(targets checkpoint compression decoder experiment ledger model_file readers session site_report state_dict)
  include(${targets}.cmake)
endforeach()
