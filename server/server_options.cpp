#include "server/server_options.h"

#include <limits>

#include "core/shard_plan.h"
#include "server/aggregators/aggregator.h"
#include "server/cohort/cohort_sampler.h"
#include "server/optimizers/server_optimizer.h"
#include "server/staleness/correction.h"
#include "server/staleness/staleness_weight.h"
#include "server/sync/sync_policy.h"

namespace gossamer {

void add_server_options(OptionSchema& schema) {
  schema.add(integer_option("run.rounds", 150, "rounds to train").at_least(0).by_default().in(Mode::common));
  schema.add(real_option("run.target_accuracy", 0, "stop at this test accuracy; 0: train all rounds")
                 .at_least(0)
                 .at_most(1).in(Mode::common));
  schema.add(
      integer_option(
          "run.patience", 0,
          "early stopping: stop after this many rounds without a better run.metric; 0: train all rounds")
          .at_least(0)
          .local().in(Mode::common));
  schema.add(
      text_option("run.metric", "accuracy",
                  "the metric that the best model, run.patience and run.target_metric follow: accuracy "
                  "(r2 for data.target = number), loss, auc, average_precision, balanced_accuracy, f1, "
                  "r2, rmse, mae, iou, top5_accuracy or mean_site_auc; or any that your own loop or C++ "
                  "module reports, with "
                  "train_NAME for one of its training")
          .local()
          .in(Mode::common));
  schema.add(text_option("run.metric_direction", "auto",
                         "whether the best run.metric is the largest or the smallest; auto knows usual names")
                 .one_of({"auto", "max", "min"})
                 .local().in(Mode::common));
  schema.add(real_option("run.target_metric", std::numeric_limits<double>::infinity(),
                         "stop once run.metric is this good; inf: train all rounds")
                 .or_infinite()
                 .local().in(Mode::common));
  schema.add(text_option("run.reduce", "",
                         "how the clients' values of your loop's metrics are combined, such as "
                         "errors:sum,dice:min; by default the weighted mean, and max for an epsilon")
                 .newer().shared().in(Mode::federated));
  schema.add(flag_option("run.eval_initial", false, "the server also evaluates the initial model, as round 0")
                 .local().in(Mode::federated));
  schema.add(flag_option("run.tensorboard", false, "also write the metrics as an event file for TensorBoard")
                 .local().in(Mode::common));
  schema.add(integer_option("run.eval_every", 1, "rounds between evaluations; the last is always evaluated; if not set, peers space them by their bytes")
                 .at_least(1).by_default().in(Mode::common));

  schema.add(
      text_option("server.evaluate", "server",
                  "who evaluates models: the server on its test examples, each of its clients on its own "
                  "(sync.mode = bsp), or nobody")
          .one_of({"server", "clients", "never"})
          .newer().in(Mode::common));
  schema.add(real_option("server.evaluate_fraction", 1,
                         "server.evaluate = clients: fraction of the clients that evaluates, drawn anew each "
                         "time; at least one client does")
                 .above(0)
                 .at_most(1)
                 .newer().in(Mode::loop));

  add_methods(schema, server_optimizers().describe(), Mode::averaging | Mode::data_parallel);
  schema.add(
      real_option("server.lr", 1,
                  "learning rate of the server optimizer; if not set, 0.01 with adam and yogi, 0.1 with "
                  "adagrad, and 2 (1 - beta) with momentum unless the run is private or a round is one step; "
                  "sync.mode = ssp, async and buffered may lower it, since their updates are "
                  "stale (but it is 1 with downpour if client.lr is set)")
          .above(0).in(Mode::averaging | Mode::data_parallel));
  add_methods(schema, aggregators().describe(), Mode::averaging);
  schema.add(
      integer_option("server.neighbour_mixing", 0,
                     "nearest-neighbour mixing: the number f of bad clients that a round may have; each of "
                     "its n updates is replaced by the mean of the n - f nearest to it; 0: off")
          .at_least(0)
          .at_most(1 << 20)
          .newer().in(Mode::averaging));
  schema.add(
      text_option("server.weighting", "examples", "weight of an update: the number of its examples, or 1")
          .one_of({"examples", "uniform"}).in(Mode::common));
  schema.add(real_option("server.outlier_factor", 100,
                         "sync.mode = bsp: an update is an outlier if its norm exceeds this multiple of its round's "
                         "median, in rounds of three or more updates; more local steps than the median raise "
                         "the limit in proportion, by this factor at most; 0: off, as in private runs")
                 .at_least(0)
                 .newer().in(Mode::averaging));
  schema.add(text_option("server.outliers", "shorten",
                         "whether an outlier is shortened to the usual norm, or refused")
                 .one_of({"shorten", "refuse"})
                 .local().in(Mode::common));
  schema.add(
      text_option("server.status_listen", "",
                  "HOST:PORT of a page that shows the run, such as 127.0.0.1:8080, with "
                  "/status.json and /metrics (Prometheus); empty: no page")
          .local().in(Mode::federated));
  schema.add(integer_option("server.start_clients", 0,
                            "`gossamer server`: starts once this many clients have connected, and admits the "
                            "others later; 0: waits for all data.clients")
                 .at_least(0)
                 .local().in(Mode::federated | Mode::data_parallel));
  schema.add(real_option("server.start_timeout_s", 604'800,
                         "over ZeroMQ: seconds that a run waits for its clients to connect; a week, since sites "
                         "may take days; 0: no limit")
                 .at_least(0)
                 .local().in(Mode::federated));
  schema.add(
      flag_option("server.end_clients", true,
                  "`gossamer server`, stopped by a signal: tells its clients that the run is over; false: "
                  "they wait client.server_timeout_s for it to be started again with run.resume")
          .local().in(Mode::federated));
  schema.add(integer_option(
                 "server.shards", 1,
                 "number of servers that each hold a range of the model (topology.name = parameter_server)")
                 .at_least(1)
                 .at_most(kMostShards).shared().in(Mode::loop | Mode::pipeline_server));
  schema.add(integer_option("server.replicas", 0,
                            "1: each range of server.shards has a copy, so that the run survives the loss of "
                            "a `gossamer server` process; needs at least 3 shards")
                 .at_least(0)
                 .at_most(1)
                 .newer().local().shared().in(Mode::loop));
  schema.add(
      text_option("server.listen", "tcp://127.0.0.1:5555", "address on which `gossamer server` listens")
          .in(Mode::common | Mode::rendezvous));
  schema.add(text_option("server.connect", "tcp://127.0.0.1:5555",
                         "address of the server to which `gossamer client` connects")
                 .in(Mode::common | Mode::peer));
  schema.add(integer_option("server.checkpoint_every", 10,
                            "rounds between checkpoints; unless it is given, a run also saves by time, and peers space them by their bytes; 0: no checkpoints")
                 .at_least(0).by_default().in(Mode::common));
  schema.add(flag_option("server.journal", true,
                         "`gossamer server` logs each update before it applies it, so that run.resume "
                         "continues inside the round after a crash")
                 .local().in(Mode::federated));
  schema.add(real_option("server.client_timeout_s", 10,
                         "seconds without a byte from a client after which it counts as lost")
                 .above(0).by_default().in(Mode::common | Mode::links));
  schema.add(
      real_option(
          "server.crawl_timeout_s", 600,
          "seconds that a client may take to send 256 KiB of an update before it counts as lost; 0: no limit")
          .at_least(0)
          .local().in(Mode::common));

  add_methods(schema, cohort_samplers().describe(), Mode::federated);
  schema.add(real_option("cohort.fraction", 0.1,
                         "fraction of the clients that takes part in a round (C); if not set, a tenth, but ten "
                         "clients or all outside private runs")
                 .at_least(0)
                 .at_most(1).in(Mode::common));
  schema.add(integer_option("cohort.size", 0, "clients per round; 0: cohort.fraction decides").at_least(0)
                 .in(Mode::averaging));
  schema.add(integer_option("cohort.min_size", 1,
                            "minimum number of clients for the run to continue, and (up to the cohort's "
                            "size) of updates for a new model version")
                 .at_least(1).in(Mode::averaging));
  schema.add(integer_option("cohort.max_failures", 3,
                            "simulate() with your own loop: a client whose training raises misses that "
                            "round, and is out of the run after this many failures in a row")
                 .at_least(1)
                 .newer()
                 .local().in(Mode::federated));
  schema.add(real_option("cohort.wait_s", 0,
                         "seconds that a run over ZeroMQ waits for a client, by cohort.wait_for; 0: only "
                         "server.client_timeout_s, if a broken link would end the run; if not set, 600")
                 .at_least(0)
                 .local().in(Mode::federated));
  schema.add(text_option("cohort.wait_for", "needed",
                         "needed: clients without which fewer than cohort.min_size are left; lost: those of them "
                         "whose connection is lost; each: all whose connection is lost; if cohort.wait_s is not set, "
                         "each for sites with their own data, and else lost")
                 .one_of({"needed", "lost", "each"})
                 .local().in(Mode::federated));
  schema.add(real_option("cohort.deadline_s", 0,
                         "seconds after which a round ends without the missing updates; 0: no deadline")
                 .at_least(0).in(Mode::federated));

  add_methods(schema, sync_policies().describe(), Mode::averaging);
  schema.add(integer_option("sync.total_examples", 0,
                            "async and buffered: the training examples of all clients; the update of one "
                            "with less than their mean counts only in part towards run.rounds; 0: each counts "
                            "in full; found in the data if neither is set")
                 .at_least(0)
                 .newer().in(Mode::loop));
  add_methods(schema, staleness_weights().describe(), Mode::loop | Mode::pipeline_server);
  add_methods(schema, corrections().describe(), Mode::loop | Mode::pipeline_server);
  schema.add(
      real_option("devices.straggler_fraction", 0,
                  "share of a cohort that manages only 1 .. E of its epochs; dropped, but kept by fedprox "
                  "and fednova")
          .at_least(0)
          .at_most(1).in(Mode::federated));
  // It follows from the algorithm, so it adds nothing to the digest.
  schema.add(text_option("devices.partial_work", "drop",
                         "whether a straggler's partial work is used; only fedprox and fednova keep it")
                 .one_of({"drop", "keep"})
                 .local().in(Mode::split));
  schema.add(real_option("devices.straggler_slowdown", 1,
                         "above 1: devices.straggler_fraction of the clients is always this many times "
                         "slower, and does all its work")
                 .at_least(1).in(Mode::federated));
}

}  // namespace gossamer
