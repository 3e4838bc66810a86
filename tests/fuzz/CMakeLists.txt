foreach(targets checkpoint compression decoder experiment ledger model_file readers secure_sum session site_report state_dict)
  include(${targets}.cmake)
endforeach()
