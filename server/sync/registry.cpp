#include "server/sync/methods.h"

#include "core/settings/added_methods.h"

namespace gossamer {

const Registry<SyncPolicy>& sync_policies() {
  static const Registry<SyncPolicy> table{
      "sync_modes",
      "sync.mode",
      "bsp",
      "when a round is complete",
      with_added<SyncPolicy>("sync.mode",
      {{{"bsp",
         "every participant of the round answers, is lost, or misses the deadline",
         "Valiant, A bridging model for parallel computation, 1990; backup workers: Chen, Pan, Monga, "
         "Bengio, "
         "Jozefowicz, Revisiting distributed synchronous SGD, 2016",
         {integer_option("sync.backup_workers", 0,
                         "clients started beyond the cohort's size; the round ends when as many updates as "
                         "the cohort's size are in (with cohort.fraction = 1, all but so many); "
                         "among peers: so many late ones stop early in each round")
              .at_least(0),
          text_option("sync.late", "cancel",
                      "work that is not done when its round ends: cancel it at once, or let it finish and "
                      "drop the update")
              .one_of({"cancel", "finish"}),
          text_option(
              "sync.local_steps", "configured",
              "local steps per round: as configured; equal, those of a client of mean size, which is the "
              "default with backup workers or a deadline unless you size the rounds; or adaptive, by adaptive_tau")
              .one_of({"configured", "equal", "adaptive"}),
          real_option("sync.budget_s", 15,
                      "adaptive local steps: seconds of training, on the run's clock; 30 if neither it nor "
                      "client.lr is set")
              .above(0),
          real_option("sync.phi", 0.025,
                      "adaptive local steps: control parameter phi of the paper; 5e-5, its value for a "
                      "network, if neither it nor client.lr is set")
              .above(0),
          integer_option("sync.max_local_steps", 100, "adaptive local steps: largest number per round")
              .at_least(1)}},
        make_bsp},
       {{"ssp",
         "each worker goes on by itself, at most sync.staleness rounds of work ahead of the slowest",
         "Ho, Cipar, Cui, Lee, Kim, Gibbons, Gibson, Ganger, Xing: More effective distributed ML via a stale "
         "synchronous parallel parameter server, 2013",
         {integer_option("sync.staleness", 3,
                         "rounds that a worker may be ahead of the slowest one (s); 0 equals bsp, except "
                         "in gossip")
              .at_least(0)}},
        make_ssp},
       {{"async",
         "every update makes a new model version as it comes in",
         "Dean et al.: Large scale distributed deep networks, 2012; Xie, Koyejo, Gupta: Asynchronous "
         "federated "
         "optimization, 2019",
         {text_option("sync.pull", "with_work",
                      "when a client gets the model: with its next work, or on its request, which easgd and "
                      "eamsgd make after client.local_steps steps")
              .one_of({"with_work", "on_request"})}},
        make_async},
       {{"buffered",
         "the mean of every sync.buffer updates makes a new model version",
         "Nguyen, Malik, Zhan, Yousefpour, Rabbat, Malek, Huba: Federated learning with buffered "
         "asynchronous "
         "aggregation, 2022",
         {integer_option("sync.buffer", 10, "updates per new model version (K); if not set, at most the cohort's size").at_least(1)}},
        make_buffered}})};
  return table;
}

}  // namespace gossamer
