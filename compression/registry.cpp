#include <algorithm>
#include <utility>

#include "compression/add_compressor.h"
#include "compression/matrix_profile.h"
#include "compression/methods.h"
#include "compression/model_codec.h"
#include "compression/nearest_ternary.h"
#include "compression/one_bit_matrix.h"
#include "compression/qsgd_schedule.h"
#include "compression/shrunk.h"
#include "compression/travelling_part.h"
#include "core/error.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/method_table.h"
#include "core/tensors/narrow_form.h"

namespace gossamer {
namespace {

using Entry = CompressorRegistry::Entry;

bool has_around(const Options& options, const CompressorEntry& entry, const char* key, Memory memory) {
  const std::string& choice = options.text(key);
  if (choice == "off" && (memory == Memory::required || memory == Memory::own))
    throw ConfigError(std::string(key) + " = off: it is a part of compression.up = " + entry.info.name);
  if (memory == Memory::own) return false;
  return choice == "on" || memory == Memory::required || (choice == "auto" && memory == Memory::by_default);
}

MomentumSettings momentum_settings(const Options& options) {
  const std::string& masking = options.text("compression.factor_masking");
  return {.factor = static_cast<float>(options.real("compression.momentum")),
          .nesterov = options.flag("compression.nesterov"),
          .masking = masking == "on"    ? Masking::always
                     : masking == "off" ? Masking::never
                                        : Masking::unless_all_is_sent,
          .clip = static_cast<float>(options.real("compression.local_clip"))};
}

// Of a method that only counts the values.
template <std::unique_ptr<Method> (*make)(const Options&)>
std::unique_ptr<Method> any_shape(const Options& options, std::span<const std::int64_t>) {
  return make(options);
}

OptionSpec density_option(const std::string& method, double least, const std::string& sent = "is sent") {
  return real_option("compression." + method + ".density", least,
                     "fraction of the values that " + sent +
                         "; if not set, a short run takes more: 5 / the messages of a client (10 in gossip, 30 "
                         "with sync_sgd), up to 0.25")
      .above(0)
      .at_most(1);
}

MethodTable<CompressorEntry>& method_table() {
  static MethodTable<CompressorEntry> table{{
      {{"fp16", "16-bit floats (IEEE 754 binary16); with sync_sgd, times a power of two per tensor", "", {}},
       [](const Options& options, std::span<const std::int64_t>) {
         return is_sync_sgd(options) ? make_scaled_fp16(options) : make_fp16(options);
       },
       Memory::on_demand,
       true},
      {{"bf16", "16-bit floats with the range of 32-bit ones", "", {}},
       any_shape<make_bf16>,
       Memory::on_demand,
       true},
      {{"int8",
        "8-bit integers, in steps of each block's largest magnitude",
        "",
        {text_option("compression.int8.rounding", "nearest",
                     "rounding of a value between two steps: to the nearest one, or at random without bias")
             .one_of({"nearest", "stochastic"})}},
       any_shape<make_int8>,
       Memory::on_demand,
       true},
      {{"one_bit",
        "one sign bit per value, and scales per block, or per row and column",
        "Seide, Fu, Droppo, Li, Yu: 1-bit stochastic gradient descent, 2014",
        {integer_option("compression.one_bit.block", 8192,
                        "values per block, which share two means; a multiple of 16 is best")
             .at_least(16),
         text_option("compression.one_bit.scales", "blocks",
                     "matrix: a scale per row and per column, and a residual that fades; other tensors have "
                     "blocks, by default of 256; if neither this nor the block is set, gradients and updates "
                     "of one step use matrix")
             .one_of({"blocks", "matrix"})
             .newer()}},
       make_one_bit_matrix,
       Memory::by_default},
      {{"terngrad",
        "stochastic rounding to zero or to plus or minus each tensor's largest magnitude",
        "Wen, Xu, Yan, Wu, Wang, Chen, Li: TernGrad, 2017",
        {real_option("compression.terngrad.clip", 2.5,
                     "values are clipped at this multiple of the root mean square of those that are not zero; 0: "
                     "no clipping")
             .at_least(0)}},
       any_shape<make_terngrad>,
       Memory::on_demand,
       false,
       Memory::on_demand,
       true},
      {{"qsgd",
        "stochastic rounding to levels of each bucket's norm",
        "Alistarh, Grubic, Li, Tomioka, Vojnovic: QSGD, 2017",
        {text_option("compression.qsgd.bits", "4", "bits per value").one_of({"2", "4", "8"}),
         text_option("compression.qsgd.schedule", "",
                     "other bits from given rounds on, such as 1:8,11:4,31:2")
             .newer()
             .shared(),
         text_option("compression.qsgd.norm", "max",
                     "norm by which each bucket of 512 values is scaled: largest magnitude or Euclidean")
             .one_of({"max", "l2"})}},
       any_shape<make_qsgd>,
       Memory::on_demand,
       false,
       Memory::on_demand,
       true},
      {{"top_k",
        "the largest values of each tensor",
        "Aji, Heafield: Sparse communication for distributed gradient descent, 2017",
        {density_option("top_k", 0.01)}},
       any_shape<make_top_k>,
       Memory::by_default},
      {{"dgc",
        "the largest values of each tensor; as few as the length of the run allows",
        "Lin, Han, Mao, Wang, Dally: Deep gradient compression, 2018",
        {density_option("dgc", 0.001, "is sent after the warm-up"),
         integer_option("compression.dgc.warmup_rounds", 4,
                        "first rounds of the run, over which the fraction falls in four stages: 25%, 6.25%, "
                        "1.56%, 0.39%; if not set, 0 in a run that is too short for a density of 0.001")
             .at_least(0)
             .at_most(1e9),
         text_option("compression.dgc.values", "floats",
                     "signs: a sign per chosen value, and one magnitude per tensor; if neither this nor the "
                     "density is set, a run that needs a density of 0.01 or more uses signs")
             .one_of({"floats", "signs"})
             .newer()}},
       any_shape<make_dgc>,
       Memory::required,
       false,
       Memory::by_default},
      {{"random_k",
        "values at random positions; a seed is sent instead of their indices",
        "Konecny, McMahan, Yu, Richtarik, Suresh, Bacon: Strategies for improving communication efficiency, "
        "2016",
        {density_option("random_k", 0.1)}},
       any_shape<make_random_k>,
       Memory::on_demand},
      {{"threshold",
        "plus or minus tau for each value whose magnitude is at least tau",
        "Strom: Scalable distributed DNN training using commodity GPU cloud computing, 2015",
        {real_option("compression.threshold.tau", 0.01,
                     "a value is sent once its magnitude reaches this, and is decoded as plus or minus this")
             .above(0)
             .at_most(1e30)}},
       any_shape<make_threshold>,
       Memory::by_default},
      {{"wangni",
        "a random sample of the values that prefers large ones, with minimal variance",
        "Wangni, Wang, Liu, Zhang: Gradient sparsification for communication-efficient distributed "
        "optimization, 2018",
        {density_option("wangni", 0.1, "is sent on average")}},
       any_shape<make_wangni>,
       Memory::on_demand},
      {{"adacomp",
        "the largest values of each tensor; an asynchronous server divides each value by its staleness",
        "Hardy, Le Merrer, Sericola: Distributed deep learning on edge-devices: feasibility via adaptive "
        "compression, 2017",
        {density_option("adacomp", 0.01),
         flag_option("compression.adacomp.staleness", true,
                     "with sync.mode = async or buffered the server divides each value by the number of "
                     "updates that have changed it since the client got its model, at least 1"),
         flag_option("compression.adacomp.divide_by_wait", false,
                     "the client divides each value by the number of its messages since that value was last "
                     "sent, and discards the rest; not in the paper, and much slower")
             .newer()}},
       any_shape<make_adacomp>,
       Memory::own},
      {{"esgd",
        "values of each tensor at positions that are kept while the loss falls",
        "Tao, Li: eSGD: communication efficient distributed deep learning on the edge, 2018",
        {real_option("compression.esgd.density", 0.25, "fraction of the values that is sent; if not set, a short run takes up to 0.5")
             .above(0)
             .at_most(1),
         real_option("compression.esgd.momentum", 0.9,
                     "fraction of an unsent value that is carried over to the next message")
             .at_least(0)
             .at_most(1)}},
       any_shape<make_esgd>,
       Memory::own},
      {{"powersgd",
        "a low-rank factorisation of each tensor, by one step of subspace iteration",
        "Vogels, Karimireddy, Jaggi: PowerSGD, 2019",
        {integer_option("compression.powersgd.rank", 4, "columns of each factor").at_least(1).at_most(256)}},
       make_powersgd,
       Memory::by_default},
      {{"low_rank",
        "each tensor as the product of a matrix and a random matrix, of which only the seed is sent",
        "Konecny, McMahan, Yu, Richtarik, Suresh, Bacon: Strategies for improving communication efficiency, "
        "2016",
        {integer_option("compression.low_rank.rank", 4, "rows of the factor that is sent")
             .at_least(1)
             .at_most(256)}},
       make_low_rank,
       Memory::by_default},
      {{"random_mask",
        "the vector restricted to a random mask, of which only the seed is sent",
        "Konecny, McMahan, Yu, Richtarik, Suresh, Bacon: Strategies for improving communication efficiency, "
        "2016",
        {density_option("random_mask", 0.1)}},
       any_shape<make_random_mask>,
       Memory::on_demand},
      {{"sketched",
        "subsampling, random rotation, and stochastic rounding to a few levels of each block's range",
        "Konecny, McMahan, Yu, Richtarik, Suresh, Bacon: Strategies for improving communication efficiency, "
        "2016",
        {text_option("compression.sketched.bits", "2", "bits per value").one_of({"1", "2", "4", "8"}),
         real_option("compression.sketched.density", 1, "fraction of the values that is sent")
             .above(0)
             .at_most(1),
         flag_option("compression.sketched.rotation", true,
                     "rotate each block at random before it is quantised")}},
       any_shape<make_sketched>,
       Memory::on_demand},
      {{"eden",
        "a random rotation, and rounding to a few levels with a scale that removes the bias",
        "Vargaftik, Ben Basat, Portnoy, Mendelson, Ben-Itzhak, Mitzenmacher: EDEN, 2022",
        {text_option("compression.eden.bits", "2", "bits per value").one_of({"1", "2", "4"}).newer()}},
       any_shape<make_eden>,
       Memory::on_demand},
      {{"bounded_error",
        "0, 8, 16 or 32 bits per value, as needed for an absolute error bound",
        "Li et al.: INCEPTIONN, 2018",
        {real_option("compression.bounded_error.bound", 0x1p-10, "largest absolute error of a value")
             .at_least(1e-25)
             .at_most(1e25)}},
       any_shape<make_bounded_error>,
       Memory::on_demand},
  }};
  return table;
}

const std::vector<CompressorEntry>& methods() { return method_table().read(); }

const CompressorEntry* find_method(const std::string& name) {
  const auto found =
      std::ranges::find(methods(), name, [](const CompressorEntry& entry) { return entry.info.name; });
  return found == methods().end() ? nullptr : &*found;
}

std::optional<MomentumSettings> momentum_of(const CompressorEntry& entry, const Options& options) {
  const char* const key = "compression.momentum_correction";
  // Masking resets the velocity where the residual is zero, and a sign leaves a residual.
  const bool has_signs = entry.info.name == "dgc" && options.text("compression.dgc.values") == "signs";
  if (has_signs && options.text(key) == "on")
    throw ConfigError("compression.dgc.values = signs: compression.momentum_correction = on needs floats; "
                      "leave one of them out");
  if (has_signs || !has_around(options, entry, key, entry.momentum)) return std::nullopt;
  return momentum_settings(options);
}

Memories memories_of(const CompressorEntry& entry, const Options& options) {
  return {has_around(options, entry, "compression.error_feedback", entry.feedback),
          momentum_of(entry, options)};
}

std::unique_ptr<Method> make_method(const CompressorEntry& entry, const Options& options,
                                    std::span<const std::int64_t> shape) {
  auto method = entry.make(options, shape);
  if (!has_matrix_profile(entry.info.name, options)) return method;
  return with_matrix_profile(std::move(method), MatrixShape(shape));
}

std::unique_ptr<Method> make_with_memory(const CompressorEntry& entry, const Options& options,
                                         std::span<const std::int64_t> shape) {
  auto method = make_method(entry, options, shape);
  if (is_shrunk_for_feedback(entry.info.name, options)) method = make_shrunk(std::move(method));
  Memories memories = memories_of(entry, options);
  if (entry.info.name == "one_bit" && has_matrix_scales(options) && std::exchange(memories.residual, false))
    method = make_fading_feedback(std::move(method), kMatrixResidualShare);
  return with_memories(std::move(method), memories);
}

std::unique_ptr<Compressor> make_up(const CompressorEntry& method, const Options& options,
                                    const ParameterLayout& layout) {
  using Shape = std::span<const std::int64_t>;
  // What travels as it is has the same momentum as the rest.
  return make_pieces(
      options, layout, [&](Shape shape) { return make_with_memory(method, options, shape); },
      [&](Shape) {
        return with_memories(make_dense(), {false, momentum_of(method, options)});
      });
}

// Of whole models; or of differences. What was left out of one is in the next, without a residual; but as
// with one, what is left out must not be larger than what there was.
std::unique_ptr<Compressor> make_down(const CompressorEntry& method, const Options& options,
                                      const ParameterLayout& layout) {
  using Shape = std::span<const std::int64_t>;
  check_down_form(options);
  const bool differs = sends_differences(options);
  Options own = options;
  if (differs) own.set("compression.error_feedback", "on");
  return make_pieces(
      own, layout,
      [&](Shape shape) {
        if (rounds_to_nearest(own)) return make_nearest_ternary(own);
        auto made = make_method(method, own, shape);
        return differs && method.spreads ? make_shrunk(std::move(made)) : std::move(made);
      },
      [](Shape) { return make_dense(); });
}

using Make = std::unique_ptr<Compressor> (*)(const CompressorEntry&, const Options&, const ParameterLayout&);

// What `make_one` makes, of whole models or of differences.
using MakeOne = std::function<std::unique_ptr<Compressor>(const Options&, const ParameterLayout&)>;
CompressorRegistry::Factory of_travelling(bool models, MakeOne make_one) {
  return [models, make_one = std::move(make_one)](const Options& options, const ParameterLayout& layout) {
    const FrozenAs received = models && !sends_differences(options) ? FrozenAs::values : FrozenAs::zeros;
    return make_for_travelling_part(layout, received,
                                    [&](const ParameterLayout& moving) { return make_one(options, moving); });
  };
}

std::vector<Entry> entries_by(Make make, bool models) {
  const auto none = [models](const Options& options, const ParameterLayout& layout) {
    return models && has_narrow_models(options, layout.tensors()) ? make_narrow_models(layout)
                                                                  : make_no_compressor(layout.size());
  };
  std::vector<Entry> entries{{{"none", "32-bit floats as they are", "", {}}, of_travelling(models, none)}};
  for (const CompressorEntry& method : methods()) {
    if (models && method.feedback == Memory::own && !method.fits_models) continue;  // see check_down_form()
    const auto make_one = [&method, make](const Options& options, const ParameterLayout& layout) {
      const auto fixed = [&](const Options& own) { return make(method, own, layout); };
      const bool varies = method.info.name == "qsgd" && has_qsgd_schedule(options);
      return varies ? make_scheduled_qsgd(options, fixed) : fixed(options);
    };
    entries.push_back({method.info, of_travelling(models, make_one)});
  }
  return entries;
}

std::vector<Entry> up_entries() {
  std::vector<Entry> entries = entries_by(make_up, false);
  entries.push_back(
      {{"auto",
        "the method that is fastest in timed rounds: none, fp16, int8, qsgd, eden, one_bit, or top_k of 1% or "
        "0.1%",
        "",
        {integer_option("compression.auto.rounds", 5, "rounds for which each method is tried")
             .at_least(1)
             .at_most(16),
         flag_option("compression.auto.eden", false, "eden is among the methods; if not set, true in a new run")
             .newer(),
         real_option("compression.auto.drag", 0.07,
                     "estimated slow-down of training by compression error, per unit of 1 / (delivered share "
                     "of the squared length) - 1")
             .at_least(0)
             .at_most(1)}},
       of_travelling(false, make_choice)});
  return entries;
}

std::string whole_model_methods() {
  std::string names = "none";
  for (const CompressorEntry& method : methods()) {
    if (method.fits_models) names += ", " + method.info.name;
  }
  return names;
}

}  // namespace

void add_compressor(CompressorEntry entry) {
  const std::string& name = entry.info.name;
  if (name == "none" || name == "auto") throw std::logic_error(name + ": there is a method of that name");
  method_table().add(std::move(entry));
}

bool sends_differences(const Options& options) {
  const CompressorEntry* const found = find_method(options.text("compression.down"));
  const std::string& form = options.text("compression.down_form");
  return found != nullptr && (form == "difference" || (form == "auto" && !found->fits_models));
}

void check_down_form(const Options& options) {
  const CompressorEntry* const found = find_method(options.text("compression.down"));
  const std::string& form = options.text("compression.down_form");
  if (found == nullptr) {
    if (form == "difference")
      throw ConfigError(
          "compression.down_form = difference: compression.down = none sends models as they are; choose a "
          "method");
    return;
  }
  const std::string chosen = "compression.down = " + found->info.name;
  if (form == "model" && !found->fits_models)
    throw ConfigError("compression.down_form = model: " + chosen +
                      " is for differences; whole models are sent with " + whole_model_methods());
  if (sends_differences(options) && found->feedback == Memory::own)
    throw ConfigError(
        chosen +
        ": keeps a residual of its own, which a difference between models already contains; use top_k");
}

const CompressorRegistry& up_compressors() {
  static const CompressorRegistry table{"compressors", "compression.up", "none",
                                        "compression of the updates that clients send", up_entries()};
  return table;
}

const CompressorRegistry& down_compressors() {
  static const CompressorRegistry table{"compressors", "compression.down", "none",
                                        "compression of the models that are sent to clients",
                                        entries_by(make_down, true)};
  return table;
}

bool keeps_state(const Options& options) {
  if (options.text("compression.up") == "auto") return true;
  const CompressorEntry* const found = find_method(options.text("compression.up"));
  // Of a matrix that is large enough for any method to do its work.
  constexpr std::int64_t kShape[] = {1 << 12, 1 << 12};
  return found != nullptr &&
         make_with_memory(*found, options, kShape)->state_floats(kShape[0] * kShape[1]) > 0;
}

std::unique_ptr<Method> make_up_method(const Options& options, std::span<const std::int64_t> shape) {
  return make_method(*find_method(options.text("compression.up")), options, shape);
}

Memories memories_of(const std::string& method, const Options& options) {
  return memories_of(*find_method(method), options);
}

bool is_shrunk_for_feedback(const std::string& method, const Options& options) {
  const CompressorEntry& entry = *find_method(method);
  if (!entry.spreads || !memories_of(entry, options).residual) return false;
  if (method != "qsgd") return true;
  // With more levels, its error is a small part of the vector.
  const std::string& bits = options.text("compression.qsgd.bits");
  return bits == "2" || (bits == "4" && options.text("compression.qsgd.norm") == "l2");
}

std::unique_ptr<Method> with_memories(std::unique_ptr<Method> method, const Memories& memories) {
  if (memories.residual) method = make_error_feedback(std::move(method));
  return memories.momentum ? make_momentum_correction(std::move(method), *memories.momentum)
                           : std::move(method);
}

void add_compression_options(OptionSchema& schema) {
  add_methods(schema, up_compressors().describe(), Mode::updates);
  add_methods(schema, down_compressors().describe(), Mode::loop);
  schema.add(
      text_option("compression.down_form", "auto",
                  "whether compression.down encodes each model as a whole, or its difference from the "
                  "previous model, for clients that hold that one (the others get 32-bit floats; a server "
                  "needs sync.mode = bsp; synchronous gossip becomes CHOCO-SGD); "
                  "auto: model with fp16, bf16 and int8, difference with the other methods")
          .one_of({"auto", "model", "difference"}).in(Mode::loop));
  schema.add(text_option(
      "compression.skip", "",
      "tensors that are sent uncompressed: names, or their beginnings up to a dot, separated by commas")
                 .shared().in(Mode::updates));
  schema.add(integer_option("compression.min_size", 256,
                            "tensors with fewer floats are sent uncompressed; if not set, 1024 with the "
                            "program's sync_sgd")
                 .at_least(0).in(Mode::averaging | Mode::data_parallel));
  schema.add(text_option("compression.all_reduce", "auto",
                         "compression in an all-reduce; if not set, fitted: the exchange that suits the method "
                         "and the number of peers, or plain values if none saves bytes. gather: each peer's "
                         "update is compressed once and passed to all; reduce_scatter: partial sums are "
                         "compressed again at every hop of a ring or tree; stripes: each peer sums one stripe "
                         "for all, and compresses it again; shared_scaler (terngrad): exact sums of ternary "
                         "values with a common scale; shared_factors (powersgd): the factors are all-reduced; "
                         "auto: gather or reduce_scatter by their bytes, unless the error would grow at every "
                         "hop, and fitted for the program's sync_sgd")
                 .one_of({"auto", "gather", "reduce_scatter", "shared_scaler", "stripes", "shared_factors",
                          "fitted"})
                 .in(Mode::loop | Mode::data_parallel));
  schema.add(
      text_option("compression.error_feedback", "auto",
                  "add the residual (what compression left out) to the client's next update; auto: on for "
                  "one_bit, top_k, threshold, powersgd and low_rank; always on for dgc, adacomp and esgd; if not "
                  "set, on for int8 with sync_sgd, and for random_mask if the run allows it")
          .one_of({"auto", "on", "off"}).in(Mode::updates));
  schema.add(text_option("compression.momentum_correction", "auto",
                         "apply momentum before compression instead of after it; auto: on for dgc with "
                         "floats; if neither this nor one of its settings is set, off; "
                         "with sync_sgd and dgc, auto applies SGD's client.momentum before compression")
                 .one_of({"auto", "on", "off"}).in(Mode::updates));
  schema.add(
      real_option("compression.momentum", 0.9, "momentum of the momentum correction").at_least(0).at_most(1)
          .in(Mode::updates));
  schema.add(flag_option("compression.nesterov", false, "use Nesterov's form of the momentum correction")
                 .in(Mode::updates));
  schema.add(text_option("compression.factor_masking", "auto",
                         "reset the velocity of values that were sent (momentum correction); auto: on unless "
                         "everything was sent, and for client.momentum only below a density of 0.01")
                 .one_of({"auto", "on", "off"}).in(Mode::updates));
  schema.add(
      real_option(
          "compression.local_clip", 0,
          "momentum correction: Euclidean norm to which each tensor is clipped before it is accumulated, or "
          "the whole update for methods that work on all tensors at once; 0: no clipping")
          .at_least(0).in(Mode::updates));
}

std::vector<std::unique_ptr<Compressor>> one_a_shard(const CompressorRegistry& registry,
                                                     const Options& options, const ShardPlan& plan) {
  std::vector<std::unique_ptr<Compressor>> compressors;
  for (std::size_t s = 0; s < plan.shards(); ++s)
    compressors.push_back(registry.make(options, plan.layout(s)));
  return compressors;
}

CompressedUpdate compress(std::span<const std::unique_ptr<Compressor>> compressors, const ShardPlan& plan,
                          PrivateUpdate update, std::span<float> state, Rng& rng, std::size_t method,
                          GpuEncoder* encoder) {
  if (update.narrow.size() > 0) return {update.info, {plan.floats(), std::move(update.narrow)}};
  if (encoder == nullptr) update.bring_to_host();
  const SharedFloats values = SharedFloats::of(std::move(update.values));
  const MessageContext context{update.info.round, update.info.train_loss, method};
  const auto range = [&](std::size_t shard) {
    const std::size_t own = compressors[shard]->state_floats();
    const auto part = state.first(own);
    state = state.subspan(own);
    if (!update.on_gpu.empty()) {
      const auto [begin, size] = plan.range(shard);
      return compressors[shard]->compress(update.on_gpu.floats().subspan(begin, size), *encoder, part,
                                          context, rng);
    }
    return compressors[shard]->compress({values.owner, plan.part(values.values, shard)}, part, context, rng);
  };
  CompressedUpdate compressed{update.info, range(0), {}};
  for (std::size_t s = 1; s < plan.shards(); ++s) compressed.more.push_back(range(s));
  return compressed;
}

}  // namespace gossamer
