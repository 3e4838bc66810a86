gossamer_library(gossamer_privacy
  SOURCES accountants/accountant.cpp accountants/fourier.cpp accountants/loss_composition.cpp accountants/loss_grid.cpp
          accountants/loss_sum.cpp accountants/pld.cpp accountants/privacy_loss.cpp accountants/rdp.cpp
          accountants/registry.cpp accountants/renyi.cpp accountants/search.cpp noise/noise.cpp noise/noise_source.cpp
          adaptive_clip.cpp clip.cpp clipper.cpp clippers/adaptive.cpp clippers/flat.cpp clippers/per_layer.cpp
          mechanism.cpp mechanisms/gaussian.cpp mechanisms/laplace.cpp mechanisms/none.cpp mechanisms/selective.cpp
          privacy_ledger.cpp privacy_plan.cpp private_sum.cpp registry.cpp
          accountants/account.cpp accountants/distributed_gaussian.cpp fixed_point/bounded_encoding.cpp
          fixed_point/noisy_encoding.cpp fixed_point/random_rotation.cpp fixed_point/residues.cpp
          fixed_point/wide_totals.cpp summed_answers.cpp agreed_settings.cpp sum_wire.cpp summed_notes.cpp
          fixed_point/bounded_round.cpp fixed_point/noisy_round.cpp fixed_point/round_encoding.cpp noise_shares.cpp
          fixed_point/scaled_part.cpp fixed_point/total_encoding.cpp noise/discrete_gaussian.cpp noise/exact_coins.cpp
  LINKS gossamer_core gossamer_secure_sum PACKAGES PkgConfig::HWY)
add_subdirectory(secure_sum)
