gossamer_test(privacy_tests LABELS unit short SOURCES accountant_test.cpp adaptive_clip_test.cpp budget_test.cpp clip_test.cpp mechanism_test.cpp noise_test.cpp privacy_ledger_test.cpp privacy_plan_test.cpp private_sum_test.cpp random_budgets.cpp LINKS gossamer_privacy
  SLOW Accountants.AgreeWithOneAnotherOnAFewBudgets Search.FindsTheLeastNoiseThatKeepsToTheTarget
       Pld.NobodyLearnsMoreThanThatARecordTookPart Pld.OfASingleStepHasItsClosedForm)
gossamer_test(distributed_noise_tests IN privacy_tests LABELS unit short SOURCES discrete_gaussian_test.cpp distributed_gaussian_test.cpp fixed_point_test.cpp round_encoding_test.cpp summed_answers_test.cpp summed_notes_test.cpp LINKS gossamer_privacy)
# Games by the hundred thousand, over code that the tests above run too.
gossamer_test(privacy_audit_tests OPTIMISED LABELS slow SOURCES audit.cpp audit_test.cpp LINKS gossamer_privacy)
gossamer_test(privacy_slow_tests IN privacy_audit_tests LABELS slow SOURCES budget_slow_test.cpp random_budgets.cpp LINKS gossamer_privacy TIMEOUT 1800)
add_subdirectory(order)
add_subdirectory(secure_sum)
