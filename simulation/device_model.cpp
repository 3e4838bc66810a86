#include "simulation/device_model.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/rng.h"
#include "core/settings/pasted_text.h"
#include "core/straggler.h"
#include "core/text/text.h"
#include "core/text/words.h"
#include "datasets/tables/table_text.h"

namespace gossamer {
namespace {

constexpr double kBytesPerMegabit = 1e6 / 8;
// Streams of one client that do not belong to a round of work.
constexpr std::uint64_t kOfTheClient = UINT64_MAX;

Rng stream(std::uint64_t seed, Purpose purpose, ClientId client, std::uint64_t round) {
  return {seed, purpose, static_cast<std::uint64_t>(client), round};
}

constexpr std::size_t kNoPlace = SIZE_MAX;  // a column of something else

// Returns what each named column has: samples/s (0), Mbit/s up (1) or down (2).
std::vector<std::size_t> places_by(const std::string& path, const std::vector<std::string_view>& names) {
  std::vector<std::size_t> places;
  std::vector<std::string> others;
  for (const std::string_view name : names) {
    const std::vector<std::string> words = words_of(name);
    const auto has = [&](std::initializer_list<std::string_view> any) {
      return std::ranges::find_first_of(words, any) != words.end();
    };
    const std::size_t place = has({"down", "download", "downlink"}) ? 2
                              : has({"up", "upload", "uplink"})     ? 1
                              : has({"speed", "samples", "sample"}) ? 0
                                                                    : kNoPlace;
    if (place != kNoPlace && std::ranges::contains(places, place))
      throw FileError(path + ": the columns " + std::string(names[static_cast<std::size_t>(std::ranges::find(places, place) - places.begin())]) +
                      " and " + std::string(name) + " name the same; rename one");
    if (place == kNoPlace && !name.empty()) others.emplace_back(name);
    places.push_back(place);
  }
  if (!others.empty() && !std::ranges::contains(places, 0U))
    throw FileError(path + ": has the column " + joined(others) +
                    ", and none named speed; expected speed (samples/s), and at most up and down (Mbit/s)");
  if (!others.empty()) log_info(path + ": not used: column " + joined(others));
  return places;
}

// The columns of a trace. Those that are named after keys of [energy] stand apart from the others.
struct TraceColumns {
  std::vector<std::size_t> places{0, 1, 2};
  std::vector<EnergyConstant> constants;  // null for the other columns

  EnergyConstant constant_at(std::size_t i) const { return i < constants.size() ? constants[i] : nullptr; }
};

TraceColumns trace_columns_by(const std::string& path, const std::vector<std::string_view>& names) {
  TraceColumns columns{{}, {}};
  std::vector<std::string_view> others;
  for (const std::string_view name : names) {
    columns.constants.push_back(energy_constant(in_lower_case(name)));
    if (columns.constants.back() == nullptr) others.push_back(name);
  }
  const std::vector<std::size_t> places = places_by(path, others);
  std::size_t next = 0;
  for (const EnergyConstant constant : columns.constants)
    columns.places.push_back(constant == nullptr ? places[next++] : kNoPlace);
  return columns;
}

// A mistyped name would be passed over, or be read as a rate.
void check_energy_names(const std::string& path, const std::vector<std::string_view>& names) {
  for (const std::string_view written : names) {
    const std::string name = in_lower_case(written);
    if (energy_constant(name) != nullptr) continue;
    for (const char* word : {"energy", "budget", "batter", "joule", "watt", "_mw", "tail_", "cycles", "hz"}) {
      if (name.find(word) != std::string::npos)
        throw FileError(path + ": the column " + std::string(written) +
                        " is not a setting of [energy]; expected one of " + energy_constant_names());
    }
  }
}

}  // namespace

std::int64_t samples_of_work(std::int64_t examples, std::int64_t steps, std::int64_t epochs, std::int64_t batch) {
  if (steps == 0) return examples * epochs;
  if (batch == 0 || batch >= examples) return steps * examples;
  // Each pass over the data ends with what is left, a batch that may be smaller.
  const std::int64_t steps_a_pass = (examples + batch - 1) / batch;
  return steps / steps_a_pass * examples + steps % steps_a_pass * batch;
}

DeviceModel::DeviceModel(const Options& options)
    : common_{options.real("devices.speed"), options.real("network.up_mbps") * kBytesPerMegabit,
              options.real("network.down_mbps") * kBytesPerMegabit, energy_profile(options)},
      latency_(options.real("network.latency_ms") / 1000),
      server_rate_(options.real("network.server_mbps") * kBytesPerMegabit),
      upper_rate_(options.real("network.upper_mbps") * kBytesPerMegabit),
      upper_latency_(options.real("network.upper_latency_ms") / 1000),
      loss_(options.real("network.loss")),
      spread_(options.real("devices.spread")),
      shape_(options.real("devices.shape")),
      every_round_(options.text("devices.drawn") == "round"),
      jitter_(options.real("devices.jitter")),
      slow_step_probability_(options.real("devices.slow_step_probability")),
      slow_step_factor_(options.real("devices.slow_step_factor")),
      availability_(options.real("devices.availability")),
      availability_period_(options.real("devices.availability_period_s")),
      dropout_(options.real("devices.dropout")),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      epochs_(options.integer("client.local_epochs")),
      steps_(options.integer("client.local_steps")),
      batch_(options.integer("client.batch_size")),
      has_equal_steps_(options.schema().find("sync.local_steps") != nullptr &&
                       options.text("sync.local_steps") == "equal"),
      straggler_fraction_(options.real("devices.straggler_fraction")),
      straggler_slowdown_(options.real("devices.straggler_slowdown")) {
  const std::string& name = options.text("devices.distribution");
  distribution_ = name == "uniform"       ? Distribution::uniform
                  : name == "half_normal" ? Distribution::half_normal
                  : name == "exponential" ? Distribution::exponential
                  : name == "pareto"      ? Distribution::pareto
                                          : Distribution::constant;
  if (!options.text("devices.trace").empty())
    read_trace(options.text("devices.trace"), options.flag("energy.modelled"));
}

Seconds DeviceModel::download_seconds(std::size_t bytes, ClientId client, Round round) const {
  return transmissions(client, round, false) * (latency_ + static_cast<double>(bytes) / device(client).down);
}

Seconds DeviceModel::upload_seconds(std::size_t bytes, ClientId client, Round round) const {
  return transmissions(client, round, true) * (latency_ + static_cast<double>(bytes) / device(client).up);
}

DeviceModel DeviceModel::of_upper_links() const {
  DeviceModel upper = *this;
  if (upper_rate_ > 0) {
    upper.common_.up = upper.common_.down = upper_rate_;
    upper.trace_.clear();
  }
  if (upper_latency_ >= 0) upper.latency_ = upper_latency_;
  return upper;
}

DeviceModel::Wire DeviceModel::wire(ClientId client, Round round) const {
  const Device& own = device(client);
  return {own.up, own.down, latency_, transmissions(client, round, true)};
}

std::int64_t DeviceModel::planned_samples(std::int64_t examples, ClientId client, Round round,
                                          std::int64_t asked) const {
  const std::int64_t steps = asked > 0 ? asked : steps_;
  const bool does_a_part = steps == 0 && straggler_fraction_ > 0 && straggler_slowdown_ <= 1 &&
                           is_straggler(seed_, straggler_fraction_, client, round);
  return samples_of_work(examples, steps, does_a_part ? straggler_epochs(seed_, client, round, epochs_) : epochs_,
                         batch_);
}

Seconds DeviceModel::training_seconds(std::int64_t examples, ClientId client, Round round,
                                      std::int64_t steps) const {
  // Equal steps take equally long: the few examples that a short batch lacks must not decide who is late.
  const std::int64_t samples =
      has_equal_steps_ && steps > 0 ? steps * batch_ : planned_samples(examples, client, round, steps);
  return seconds_of_samples(samples, client, round, steps);
}

Seconds DeviceModel::seconds_of_samples(std::int64_t samples, ClientId client, Round round,
                                        std::int64_t steps) const {
  return static_cast<double>(samples) / device(client).speed * slowness(client, round) *
         step_factor(samples, client, round, steps);
}

Seconds DeviceModel::waiting_seconds(ClientId client, Seconds now) const {
  if (availability_ >= 1) return 0;
  // Available for the first part of each period, which begins at a time of the client's own.
  const double phase = stream(seed_, Purpose::availability, client, 0).uniform() * availability_period_;
  const double since = std::fmod(now + phase, availability_period_);
  return since < availability_ * availability_period_ ? 0 : availability_period_ - since;
}

bool DeviceModel::drops_out(ClientId client, Round round) const {
  return dropout_ > 0 &&
         stream(seed_, Purpose::device_dropout, client, static_cast<std::uint64_t>(round)).uniform() <
             dropout_;
}

double DeviceModel::dropout_point(ClientId client, Round round) const {
  Rng rng = stream(seed_, Purpose::device_dropout, client, static_cast<std::uint64_t>(round));
  static_cast<void>(rng.uniform());  // the draw of drops_out()
  return rng.uniform();
}

bool DeviceModel::has_budgets() const {
  const auto has_one = [](const Device& one) { return one.energy.budget_j > 0; };
  return trace_.empty() ? has_one(common_) : std::ranges::any_of(trace_, has_one);
}

double DeviceModel::mbps(ClientId client, bool up) const {
  return (up ? device(client).up : device(client).down) / kBytesPerMegabit;
}

Seconds DeviceModel::radio_seconds(std::size_t bytes, ClientId client, Round round, bool up) const {
  return transmissions(client, round, up) * static_cast<double>(bytes) /
         (mbps(client, up) * kBytesPerMegabit);
}

const DeviceModel::Device& DeviceModel::device(ClientId client) const {
  return trace_.empty() ? common_ : trace_[static_cast<std::size_t>(client) % trace_.size()];
}

double DeviceModel::slowness(ClientId client, Round round) const {
  double slowness = draw(client, round);
  if (jitter_ > 0) {
    // Lognormal with mean 1.
    Rng rng = stream(seed_, Purpose::device_jitter, client, static_cast<std::uint64_t>(round));
    slowness *= std::exp(jitter_ * rng.normal() - jitter_ * jitter_ / 2);
  }
  // The same clients in every round: a straggler of round 0.
  if (straggler_slowdown_ > 1 && is_straggler(seed_, straggler_fraction_, client, 0))
    slowness *= straggler_slowdown_;
  return slowness;
}

double DeviceModel::draw(ClientId client, Round round) const {
  if (distribution_ == Distribution::constant) return 1;
  Rng rng = stream(seed_, Purpose::device_speed, client,
                   every_round_ ? static_cast<std::uint64_t>(round) : kOfTheClient);
  switch (distribution_) {
    case Distribution::uniform:
      return 1 + spread_ * (2 * rng.uniform() - 1);
    case Distribution::half_normal:
      return std::abs(rng.normal());
    case Distribution::exponential:
      return -std::log1p(-rng.uniform());
    case Distribution::pareto:
      return std::pow(1 - rng.uniform(), -1 / shape_);
    case Distribution::constant:
      break;
  }
  return 1;
}

// The mean over the steps of this round's work, some of which are slow.
double DeviceModel::step_factor(std::int64_t samples, ClientId client, Round round,
                                std::int64_t asked) const {
  if (slow_step_probability_ == 0) return 1;
  const std::int64_t batch = batch_ == 0 ? std::max<std::int64_t>(samples, 1) : batch_;
  const std::int64_t steps = std::max<std::int64_t>(1, asked > 0    ? asked
                                                       : steps_ > 0 ? steps_
                                                                    : (samples + batch - 1) / batch);
  Rng rng = stream(seed_, Purpose::device_step, client, static_cast<std::uint64_t>(round));
  std::int64_t slow = 0;
  for (std::int64_t step = 0; step < steps; ++step) slow += rng.uniform() < slow_step_probability_ ? 1 : 0;
  return 1 + (slow_step_factor_ - 1) * static_cast<double>(slow) / static_cast<double>(steps);
}

// What is lost is sent again, whole.
double DeviceModel::transmissions(ClientId client, Round round, bool up) const {
  if (loss_ == 0) return 1;
  Rng rng =
      stream(seed_, Purpose::network_loss, client, 2 * static_cast<std::uint64_t>(round) + (up ? 1 : 0));
  double count = 1;
  while (rng.uniform() < loss_) ++count;
  return count;
}

// A line a device: samples/s, and where they differ from the configuration's Mbit/s up and down.
void DeviceModel::read_trace(const std::string& path, bool with_energy) {
  constexpr std::size_t kMostTraceBytes = std::size_t{256} << 20U;
  std::string text = read_text(path, kMostTraceBytes);
  if (text.starts_with('\x80'))
    throw FileError(path + ": a pickle is not read; save the devices as CSV, with the columns speed, up and down");
  text = pasted_text(text);
  TableText table(text);
  table.skip_title();
  TableText::Row row;
  bool named = false;
  TraceColumns columns;
  DecimalMarks marks;
  while (table.next(row)) {
    const auto refuse = [&](const std::string& reason) {
      throw FileError(path + ", line " + std::to_string(row.line) + ": " + reason);
    };
    const bool is_error =
        row.fields[0].ends_with('!') || row.fields[0].ends_with('?');  // #DIV/0! of a spreadsheet
    if (row.fields[0].starts_with('#') && !is_error) continue;
    if (trace_.empty() && !named && !is_error && !table.number(row.fields[0])) {
      named = true;  // a line of names
      if (with_energy) check_energy_names(path, row.fields);
      columns = trace_columns_by(path, row.fields);
      continue;
    }
    std::array<double, 3> values{common_.speed, common_.up / kBytesPerMegabit,
                                 common_.down / kBytesPerMegabit};
    EnergyProfile energy = common_.energy;
    const auto check_marks = [&](std::string_view field) {
      if (const auto other = table.separator() == ',' ? std::nullopt : marks.note(field))
        refuse(std::string(field) + " beside " + *other +
               "; expected one decimal mark, and nothing between thousands");
    };
    for (std::size_t i = 0; i < row.fields.size(); ++i) {
      const std::string_view field = row.fields[i];
      if (with_energy && columns.constant_at(i) != nullptr && !field.empty()) {
        const auto value = table.number(field);
        if (!value || !(*value >= 0 && *value <= kLargestEnergyConstant))
          refuse(std::string(field) + " in a column of [energy]; expected a number from 0 to " +
                 shortest(kLargestEnergyConstant) + ", or nothing for the setting's value");
        check_marks(field);
        energy.*columns.constant_at(i) = *value;
      }
      const std::size_t place = i < columns.places.size() ? columns.places[i] : values.size();
      // Separators at the ends of lines make blank columns.
      if (place == kNoPlace || (place >= values.size() && field.empty())) continue;
      const auto value = table.number(field);
      if (place >= values.size() || !value || !std::isfinite(*value) || *value <= 0)
        refuse("expected samples/s, and at most Mbit/s up and down, each above 0, separated by commas");
      check_marks(field);
      values[place] = *value;
    }
    trace_.push_back({values[0], values[1] * kBytesPerMegabit, values[2] * kBytesPerMegabit, energy});
  }
  if (const std::string number = marks.doubtful(); !number.empty())
    log_warning(path + ": the comma in numbers like " + number +
                " is taken for the decimal point; if it stands between thousands, leave it out");
  if (trace_.empty()) throw FileError(path + ": holds no device");
}

void add_device_options(OptionSchema& schema) {
  schema.add(flag_option("devices.emulated", false,
                         "real clients wait until they are as slow as their virtual twins, and drop out with "
                         "them; each client needs it itself")
                 .newer().local().in(Mode::loop));
  schema.add(real_option("devices.speed", 1000, "virtual clients: samples trained per second").above(0)
                 .by_default().in(Mode::common));
  schema.add(text_option("devices.distribution", "constant",
                         "distribution of the seconds per sample, in multiples of 1 / devices.speed")
                 .one_of({"constant", "uniform", "half_normal", "exponential", "pareto"}).in(Mode::common));
  schema.add(
      text_option(
          "devices.drawn", "client",
          "when a speed is drawn from the distribution: once per client, or anew in each round of work")
          .one_of({"client", "round"}).in(Mode::common));
  schema.add(
      real_option("devices.spread", 0.5, "uniform: between 1 - spread and 1 + spread").above(0).at_most(1)
          .in(Mode::common));
  schema.add(real_option("devices.shape", 2, "pareto: the exponent; the fastest clients have the factor 1")
                 .above(0).in(Mode::common));
  schema.add(text_option("devices.trace", "",
                         "CSV file with one device per line: samples/s, and optionally Mbit/s up and down; "
                         "named columns may have settings of [energy]; client k is line k mod lines")
                 .path(FileUse::input).in(Mode::common));
  schema.add(real_option("devices.jitter", 0,
                         "sigma of a lognormal factor (mean 1) on the time of each round of work")
                 .at_least(0).in(Mode::common));
  schema.add(real_option("devices.slow_step_probability", 0, "probability that a step is slow")
                 .at_least(0)
                 .at_most(1).in(Mode::common));
  schema.add(
      real_option("devices.slow_step_factor", 3, "how many times longer a slow step takes").at_least(1)
          .in(Mode::common));
  schema.add(real_option("devices.availability", 1, "fraction of the time in which a client accepts work")
                 .above(0)
                 .at_most(1).in(Mode::federated));
  schema.add(real_option("devices.availability_period_s", 86400,
                         "length of a client's day, which begins with the time in which it is available")
                 .above(0).in(Mode::federated));
  schema.add(real_option("devices.dropout", 0, "probability that a client gives up a round of work")
                 .at_least(0)
                 .at_most(1).in(Mode::federated));
  schema.add(real_option("network.up_mbps", 10, "virtual clients: upload rate, Mbit/s").above(0)
                 .by_default().in(Mode::common));
  schema.add(real_option("network.down_mbps", 50, "virtual clients: download rate, Mbit/s").above(0)
                 .by_default().in(Mode::common));
  schema.add(real_option("network.server_mbps", 0,
                         "bandwidth of the virtual server and of each aggregator, each way, shared by their "
                         "children: Mbit/s; 0: no limit")
                 .at_least(0).in(Mode::loop));
  schema.add(real_option("network.latency_ms", 50, "virtual clients: one-way latency").at_least(0)
                 .by_default().in(Mode::common));
  schema.add(real_option("network.emulated_latency_ms", 0,
                         "train, server and client: one-way latency added to messages from other processes "
                         "(not with topology.name = mpi_allreduce)")
                 .at_least(0).in(Mode::common));
  schema.add(
      real_option("network.upper_mbps", 0,
                  "virtual trees: rate of the links above aggregators, each way, Mbit/s; 0: as clients'")
          .at_least(0).in(Mode::loop));
  schema.add(real_option("network.upper_latency_ms", -1,
                         "virtual trees: one-way latency of these links; -1: network.latency_ms")
                 .at_least(-1).in(Mode::loop));
  schema.add(real_option("network.loss", 0, "fraction of the transfers that are lost and repeated")
                 .at_least(0)
                 .at_most(0.99).by_default().in(Mode::common));
  add_energy_options(schema);
}

}  // namespace gossamer
