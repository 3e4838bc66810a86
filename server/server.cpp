#include "server/server.h"

#include <algorithm>

#include "compression/partial_update.h"
#include "compression/pruning/packing.h"
#include "compression/structured_updates.h"
#include "core/byte_source.h"
#include "core/cohort/cohort_size.h"
#include "core/error.h"
#include "core/notes/clip_report.h"
#include "core/notes/partial_note.h"
#include "core/settings/strategy_rules.h"
#include "core/settings/sync_kind.h"
#include "core/tensors/narrow_form.h"
#include "core/vectors.h"
#include "privacy/clip.h"
#include "server/guards/normed_source.h"

namespace gossamer {
namespace {

bool says_within(const UpdateInfo& info) { return info.notes.get_or_default<ClipReport>().within == 1; }

Compressed loaded(const Compressed& update) { return {update.elements, in_memory(update.payload)}; }

UpdateRanges plain_ranges(const SharedBytes& floats) {
  return {floats.size() / sizeof(float), [floats](std::size_t begin, std::span<float> values) {
            read_bytes(floats, begin * sizeof(float), std::as_writable_bytes(values));
          }};
}

void clear_extras(const ParameterLayout& layout, std::span<float> values) {
  for (const TensorSpec& tensor : layout.tensors()) {
    if (is_extra(tensor)) std::ranges::fill(values.subspan(tensor.offset, tensor.size), 0.0F);
  }
}

// A client refuses to send one in further cases: see the feature partial_update.
bool takes_partial_updates(const Options& options) {
  return options.text("server.aggregator") == "mean" && options.integer("server.neighbour_mixing") == 0 &&
         in_lockstep(options) && options.integer("server.shards") == 1 &&
         !privacy_plan(options).is_private() && !strategy_has(options, "aggregate");
}

std::string companion_prefix(const Options& options) {
  if (options.schema().find("algorithm.name") == nullptr) return "";
  const std::string& name = options.text("algorithm.name");
  return name == "scaffold" || name == "feddyn" ? name + '.' : "";
}

}  // namespace

Server::Server(const Options& options, std::shared_ptr<const Parameters> initial)
    : uniform_weights_(options.text("server.weighting") == "uniform"),
      cohort_size_(cohort_size(options)),
      companion_prefix_(companion_prefix(options)),
      model_(std::move(initial)),
      up_(make_update_compressor(options, *model_->layout)),
      stream_(options, *model_->layout),
      aggregator_(make_aggregator(options)),
      correction_(corrections().make(options)),
      optimizer_(make_server_optimizer(options, *model_->layout)),
      statistics_(options, *model_->layout),
      takes_partial_updates_(takes_partial_updates(options)),
      is_private_(privacy_plan(options).is_private()) {
  check_model_size(model_->layout->size());
  const PrivacyPlan plan = privacy_plan(options);
  if (plan.placement == Placement::central) private_sum_.emplace(plan, model_->layout->parameter_count());
  if (has_narrow_updates(options, model_->layout->tensors()))
    narrow_ = std::make_shared<const NarrowForm>(model_->layout->tensors());
}

Compressed Server::encode(const std::shared_ptr<const Parameters>& version) const {
  return packing_ ? packing_->with_mask(stream_.whole(packed(version))) : stream_.whole(version);
}

std::shared_ptr<const Parameters> Server::packed(std::shared_ptr<const Parameters> version) const {
  if (!packing_) return version;
  return std::make_shared<Parameters>(
      Parameters{packing_->layout(), packing_->mask()->pack(version->values)});
}

void Server::prune(const Options& options, std::shared_ptr<const Packing> packing) {
  packing_ = std::move(packing);
  up_ = make_packed_compressor(options, *packing_);
  stream_ = ModelStream(options, *packing_->layout());
  auto pruned = std::make_shared<Parameters>(*model_);
  packing_->mask()->clear_outside(pruned->values);
  model_ = std::move(pruned);
}

void Server::begin(Round round) {
  note(ShardOrder::Kind::begin);
  clear();
  round_ = round;
  if (private_sum_) reclipped_ = 0;
}

void Server::clear() {
  clients_below_ = 0;
  shortened_.clear();
  companions_kept_.reset();
  companions_counted_.reset();
  if (received_ == 0) return;
  if (private_sum_) private_sum_->begin();
  unmasked_.reset();
  coverage_ = {};
  replies_.clear();
  has_begun_ = false;
  received_ = 0;
  received_weight_ = 0;
}

// Begun for the first update, when the previous model's memory is free.
Aggregator& Server::aggregator() {
  if (!std::exchange(has_begun_, true)) aggregator_->begin(model_->layout->size());
  return *aggregator_;
}

Result<std::monostate> Server::receive(const CompressedUpdate& update) {
  const double weight = weight_of(update.info);
  if (weight <= 0) return malformed(kWithoutWeight);
  return receive(update, weight);
}

Result<std::monostate> Server::receive(const CompressedUpdate& update, double weight) {
  auto accumulated = accumulate(update, weight);
  if (accumulated) note(ShardOrder::Kind::add, update.info.client, update.info.round, weight);
  return accumulated;
}

Result<std::monostate> Server::receive_stale(const CompressedUpdate& update, double weight,
                                             const Parameters& base) {
  if (!correction_ && !statistics_.applies()) {
    auto accumulated = accumulate(update, weight);
    if (accumulated) note(ShardOrder::Kind::add_stale, update.info.client, update.info.round, weight);
    return accumulated;
  }
  auto decoded = decode(update.content);
  if (!decoded) return decoded.fault();
  receive_stale(update.info, std::move(decoded).value(), weight, base);
  return std::monostate{};
}

void Server::receive_stale(const UpdateInfo& info, FloatBuffer values, double weight,
                           const Parameters& base) {
  const FloatBuffer move = statistics_.move_of(values, model_->values, base.values);
  if (correction_) correction_->correct(values, model_->values, base.values);
  std::ranges::copy(move, statistics_.in(values).begin());
  accumulate_decoded(std::move(values), weight);
  ++received_;
  received_weight_ += weight;
  note(ShardOrder::Kind::add_stale, info.client, info.round, weight);
}

void Server::shorten(ClientId client, double factor) {
  note(ShardOrder::Kind::shorten, client, 0, factor);
  shortened_[client] = static_cast<float>(factor);
}

// A strategy's extras do not count in an update's norm, and stay as they are.
void Server::apply_shortening(ClientId client, std::span<float> values) const {
  const auto found = shortened_.find(client);
  if (found == shortened_.end()) return;
  for (const TensorSpec& tensor : model_->layout->tensors()) {
    if (!is_extra(tensor)) scale(values.subspan(tensor.offset, tensor.size), found->second);
  }
}

void Server::weigh_companions(ShardOrder::Kind kind, double value) {
  note(kind, 0, 0, value);
  (kind == ShardOrder::Kind::keep_companions ? companions_kept_ : companions_counted_) = value;
}

void Server::count_next_step_as(double steps) {
  if (steps == 1) return;
  note(ShardOrder::Kind::count_step, 0, 0, steps);
  optimizer_->count_next_step_as(steps);
}

void Server::receive_mean(FloatBuffer mean, std::int64_t updates, double weight) {
  if (packing_) {
    packing_->mask()->unpack(mean, unmasked_.emplace(model_->values.size()));
  } else {
    unmasked_ = std::move(mean);
  }
  received_ = updates;
  received_weight_ = weight;
}

// Not set for an update that its compressor has to read as a whole, or to refuse.
std::optional<UpdateRanges> Server::ranges_of(const Compressed& update) const {
  const std::size_t size = model_->values.size();
  const SharedBytes& payload = update.payload;
  if (update.elements != size) return std::nullopt;
  if (narrow_ && narrow_->is_update(payload)) {
    return UpdateRanges{size, [payload, form = narrow_, model = model_](std::size_t begin, auto values) {
                          form->read_update(payload, model->values, begin, values);
                        }};
  }
  if (payload.source == nullptr || !up_->is_plain() || payload.size() != size * sizeof(float) ||
      !payload.finite)
    return std::nullopt;
  return plain_ranges(payload);
}

Result<std::monostate> Server::check(const Compressed& update) const {
  if (ranges_of(update)) return std::monostate{};
  auto decoded = decode(update);
  if (!decoded) return decoded.fault();
  return std::monostate{};
}

Result<FloatBuffer> Server::decode(const Compressed& update) const {
  FloatBuffer values(model_->values.size());
  if (const auto ranges = ranges_of(update)) {
    ranges->read(0, values);
  } else if (auto read = up_->decompress(loaded(update), values); !read) {
    return read.fault();
  }
  return values;
}

// Not set for a whole update.
std::optional<Result<PartialUpdate>> Server::partial_of(const CompressedUpdate& update) const {
  const auto note = update.info.notes.get<PartialNote>();
  if (!note) return std::nullopt;
  if (!takes_partial_updates_) return Result<PartialUpdate>(malformed("a partial update, which this run refuses"));
  return decode_partial_update(*model_->layout, note->values, in_memory(update.content.payload).bytes);
}

std::optional<double> Server::norm_of(const CompressedUpdate& update) {
  const ParameterLayout& layout = *model_->layout;
  const auto norm_without_extras = [&](FloatBuffer& values) {
    clear_extras(layout, values);
    return std::optional(norm_for(NoiseKind::gaussian, values));
  };
  if (auto partial = partial_of(update))
    return *partial ? norm_without_extras(partial->value().values) : std::nullopt;
  if (std::ranges::any_of(layout.tensors(), is_extra)) {
    auto decoded = decode(update.content);
    return decoded ? norm_without_extras(decoded.value()) : std::nullopt;
  }
  if (const auto ranges = ranges_of(update.content)) {
    const SharedBytes& payload = update.content.payload;
    const auto* const normed = dynamic_cast<const NormedSource*>(payload.source);
    if (normed != nullptr && !(narrow_ && narrow_->is_update(payload)) && normed->norm()) return normed->norm();
    RunningNorm norm;
    ranges->for_each([&](std::size_t, std::span<const float> range) { norm.add(range); });
    return norm.result();
  }
  const Compressed content = loaded(update.content);
  if (const auto floats = up_->in_place(content, model_->values.size()))
    return norm_for(NoiseKind::gaussian, floats->values);
  const auto decoded = decode(content);
  if (!decoded) return std::nullopt;
  return norm_for(NoiseKind::gaussian, decoded.value());
}

Result<std::monostate> Server::accumulate(const CompressedUpdate& update, double weight) {
  if (round_clip_norm() && !update.info.notes.get<ClipReport>())
    return Fault{FaultKind::malformed, "an update that does not say whether it was clipped"};
  const bool is_shortened = shortened_.contains(update.info.client);
  auto partial = partial_of(update);
  if (partial) {
    if (!*partial) return partial->fault();
    apply_shortening(update.info.client, partial->value().values);
    aggregator().accumulate(partial->value().values, weight);
    coverage_.add_partial(partial->value().sent, weight);
  } else if (strategy_ != nullptr && strategy_->parts().aggregates) {
    if (auto checked = check(update.content); !checked) return checked;
    replies_.push_back({update, weight});
  } else if (private_sum_) {
    auto decoded = decode(update.content);
    if (!decoded) return decoded.fault();
    if (private_sum_->add(decoded.value(), says_within(update.info))) ++*reclipped_;
  } else if (const auto ranges = ranges_of(update.content); ranges && !is_shortened) {
    aggregator().accumulate_ranges(*ranges, weight);
  } else if (spills() || is_shortened) {
    auto decoded = decode(update.content);
    if (!decoded) return decoded.fault();
    apply_shortening(update.info.client, decoded.value());
    accumulate_decoded(std::move(decoded).value(), weight);
  } else if (auto accumulated = aggregator().accumulate(loaded(update.content), weight, *up_); !accumulated) {
    return accumulated;
  }
  if (!partial) coverage_.add_whole(weight);
  ++received_;
  received_weight_ += weight;
  return std::monostate{};
}

bool Server::spills() const noexcept {
  return spill_ && aggregator_->traits().whole_rounds && model_->values.size() > kRangeFloats;
}

void Server::accumulate_decoded(FloatBuffer values, double weight) {
  if (!spills()) return aggregator().accumulate(values, weight);
  const SharedFloats floats = SharedFloats::of(std::move(values));
  aggregator().accumulate_ranges(plain_ranges(spill_({floats.owner, std::as_bytes(floats.values)})), weight);
}

void Server::commit(std::optional<double> denominator) {
  if (received_ == 0 && !private_sum_) return;
  note(denominator ? ShardOrder::Kind::commit_over : ShardOrder::Kind::commit, 0, 0, denominator.value_or(0));
  FloatBuffer direction = take_direction(denominator);
  auto next = strategy_ != nullptr ? moved_by_strategy(std::move(direction)) : moved_along(std::move(direction));
  if (packing_) packing_->mask()->clear_outside(next->values);  // noise and momentum would revive them
  model_ = std::move(next);
  clear();
}

// The round's sum as a mean, whether it was plain, private or masked.
FloatBuffer Server::take_direction(std::optional<double> denominator) {
  if (private_sum_) {
    FloatBuffer mean(model_->layout->size());
    private_sum_->finish(mean, static_cast<std::uint64_t>(round_));
    return mean;
  }
  if (!replies_.empty()) {
    return strategy_->aggregate(round_, *model_, replies_, [&](const CompressedUpdate& reply) {
      FloatBuffer values = decode(reply.content).value();
      apply_shortening(reply.info.client, values);
      return values;
    });
  }
  FloatBuffer direction =
      unmasked_ ? std::move(*unmasked_) : aggregator_->take_result(model_->layout->size(), denominator);
  coverage_.rescale(direction);
  if (unmasked_ && denominator) {
    const auto factor = static_cast<float>(received_weight_ / *denominator);
    for (float& value : direction) value *= factor;
  }
  if (denominator && *denominator < received_weight_) {
    // Beyond its mean a running variance may be negative.
    const auto back = static_cast<float>(*denominator / received_weight_);
    for (float& value : std::span(direction).subspan(model_->layout->parameter_count())) value *= back;
  }
  return direction;
}

// A companion is a mean over all clients, who scale their changes for a cohort of the configured size.
void Server::scale_companions(std::span<float> direction) const {
  const auto count = static_cast<float>(companions_counted_.value_or(static_cast<double>(received_)));
  const float factor = count / static_cast<float>(cohort_size_);
  const auto change = static_cast<float>(companions_kept_.value_or(1) - 1);
  for (const TensorSpec& tensor : model_->layout->tensors()) {
    if (tensor.role != TensorRole::companion) continue;
    const std::span<float> part = direction.subspan(tensor.offset, tensor.size);
    if (factor != 1) scale(part, factor);
    if (change != 0 && tensor.name.starts_with(companion_prefix_))
      add_scaled(part, change, std::span(model_->values).subspan(tensor.offset, tensor.size));
  }
}

std::shared_ptr<Parameters> Server::moved_along(FloatBuffer direction) {
  scale_companions(direction);
  const std::size_t trained = model_->layout->parameter_count();
  const std::span<const float> before = model_->values;
  for (std::size_t i = trained; i < before.size(); ++i)
    direction[i] += before[i];  // statistics: the plain mean
  if (optimizer_->step_over(before.first(trained), std::span(direction).first(trained)))
    return std::make_shared<Parameters>(Parameters{model_->layout, std::move(direction)});
  auto next = std::make_shared<Parameters>(*model_);
  const std::span<float> values = next->values;
  optimizer_->step(values.first(trained), std::span(direction).first(trained));
  std::ranges::copy(std::span(direction).subspan(trained), values.subspan(trained).begin());
  return next;
}

std::shared_ptr<Parameters> Server::moved_by_strategy(FloatBuffer direction) {
  const ParameterLayout& layout = *model_->layout;
  std::shared_ptr<Parameters> next;
  if (strategy_->parts().updates) {
    const Strategy::Totals totals{clients_below_ > 0 ? clients_below_ : received_, received_weight_};
    strategy_->update(round_, *model_, direction, is_private_ ? std::nullopt : std::optional(totals));
    for (std::size_t i = layout.parameter_count(); i < layout.size(); ++i) direction[i] += model_->values[i];
    next = std::make_shared<Parameters>(Parameters{model_->layout, std::move(direction)});
  } else {
    next = moved_along(std::move(direction));
  }
  clear_extras(layout, next->values);
  return next;
}

void Server::go_back_to(std::shared_ptr<const Parameters> version) {
  model_ = std::move(version);
  clear();
}

void Server::save(CheckpointWriter& writer) {
  writer.add_floats("model", model_->values);
  const auto& moments = optimizer_->state();
  writer.add_pod("moments", static_cast<std::uint64_t>(moments.size()));
  for (std::size_t i = 0; i < moments.size(); ++i)
    writer.add_floats("moment " + std::to_string(i), moments[i]);
  if (correction_) writer.add_floats("correction", correction_->state());
  if (const FloatBuffer* kept = aggregator_->state(); kept != nullptr && !kept->empty())
    writer.add_floats("aggregator", *kept);
  if (const auto norm = round_clip_norm()) writer.add_pod("clip norm", *norm);
  stream_.save(writer);
}

void Server::restore(const CheckpointReader& reader) {
  model_ = read_version(reader, "model", *model_);
  auto& moments = optimizer_->state();
  moments.clear();
  const auto count = reader.pod<std::uint64_t>("moments");
  for (std::uint64_t i = 0; i < count; ++i)
    moments.push_back(reader.read_floats("moment " + std::to_string(i)));
  if (correction_) {
    const auto state = reader.floats("correction");
    correction_->state().assign(state.begin(), state.end());
  }
  if (FloatBuffer* kept = aggregator_->state(); kept != nullptr) {
    kept->clear();
    if (reader.has("aggregator")) {
      const auto state = reader.floats("aggregator");
      if (state.size() != model_->values.size())
        throw FileError("checkpoint: the aggregator's state does not fit the model");
      kept->assign(state.begin(), state.end());
    }
  }
  if (round_clip_norm()) private_sum_->restore(reader.pod<double>("clip norm"));
  stream_.restore(reader);
}

double Server::weight_of(const UpdateInfo& info) const { return uniform_weights_ ? 1.0 : info.weight; }

std::shared_ptr<const Parameters> read_version(const CheckpointReader& reader, const std::string& section,
                                               const Parameters& model) {
  FloatBuffer values = reader.read_floats(section);
  if (values.size() != model.values.size()) {
    throw FileError("checkpoint: its " + section + " has " + std::to_string(values.size()) +
                    " floats, this one has " + std::to_string(model.values.size()));
  }
  return std::make_shared<Parameters>(Parameters{model.layout, std::move(values)});
}

}  // namespace gossamer
