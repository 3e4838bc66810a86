#include "peers/means/payload_mean.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <stdexcept>
#include <string>
#include <utility>

#include "peers/means/stripes.h"

namespace gossamer {
namespace {

// The size of the weight that precedes each message's payload.
constexpr std::size_t kWeightBytes = sizeof(float);

// Returns the longest message: all floats, plus at most two bits each for indices
// (compression/sparse_indices.h).
std::size_t most_message_bytes(std::size_t floats) {
  constexpr std::size_t kSlack = 65'536;
  return kWeightBytes + floats * sizeof(float) + floats / 4 + kSlack;
}

// Returns whether a partial mean may be recompressed, which requires that the compressor keeps at most a
// residual: momentum belongs to one peer's updates.
bool can_recompress(const Compressor& compressor) {
  return compressor.state_floats() == 0 || compressor.traits().telescopes || compressor.traits().fades;
}

}  // namespace

std::vector<ParameterLayout> chunk_layouts(const Options& options, const ParameterLayout& layout,
                                           const Topology& topology, int world_size, MeanForm form) {
  if (form == MeanForm::stripes) return cut_into_stripes(options, layout, world_size);
  const bool scatter = form == MeanForm::reduce_scatter;
  const ShardPlan plan(layout, scatter ? routes_of_compressed_mean(topology, 0, world_size, form).chunks : 1);
  std::vector<ParameterLayout> chunks;
  chunks.reserve(plan.shards());
  for (std::size_t s = 0; s < plan.shards(); ++s) chunks.push_back(plan.layout(s));
  return chunks;
}

bool can_recompress_chunks(const Options& options, const ParameterLayout& layout, int chunks) {
  return can_recompress(*up_compressors().make(options, layout)) &&
         2 * static_cast<std::size_t>(chunks) <= layout.parameter_count();
}

CompressedMeanCost payload_mean_cost(const Options& options, const ParameterLayout& layout,
                                     const Topology& topology, int world_size, MeanForm form) {
  CompressedMeanCost cost{form, 0, true};
  for (const ParameterLayout& chunk : chunk_layouts(options, layout, topology, world_size, form)) {
    const auto payload = up_compressors().make(options, chunk)->payload_bytes();
    cost.known = cost.known && payload;
    cost.bytes += kMessagePrefixBytes + kWeightBytes + payload.value_or(chunk.size() * sizeof(float));
  }
  const auto peers = static_cast<std::size_t>(world_size);
  cost.bytes *= (peers - 1) * (form == MeanForm::gather ? peers : 2);
  return cost;
}

PayloadMean::PayloadMean(const Options& options, const ParameterLayout& layout, const Topology& topology,
                         Rank self, int world_size, MeanForm form)
    : self_(self),
      form_(form),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      summands_(form == MeanForm::stripes ? static_cast<float>(world_size) : 1),
      messages_(static_cast<std::size_t>(world_size)) {
  std::size_t begin = 0, state_floats = 0;
  for (const ParameterLayout& chunk : chunk_layouts(options, layout, topology, world_size, form)) {
    chunks_.push_back({up_compressors().make(options, chunk), begin, chunk.size(), state_floats, 0});
    begin += chunk.size();
    state_floats += chunks_.back().compressor->state_floats();
    most_bytes_ = std::max(most_bytes_, most_message_bytes(chunk.size()));
  }
  routes_ = own_routes(layout, topology);
  if (form != MeanForm::gather) reducing_stages_ = routes_.stages.size() / 2;
  keep_leftovers(state_floats);
}

PayloadMean::PayloadMean(const PayloadMean& unused, const ParameterLayout& layout, const Topology& topology,
                         Rank self)
    : PayloadMean(unused) {
  self_ = self;
  routes_ = own_routes(layout, topology);
}

Routes PayloadMean::own_routes(const ParameterLayout& layout, const Topology& topology) const {
  const auto world_size = static_cast<int>(messages_.size());
  return form_ == MeanForm::stripes ? routes_of_stripes(layout, chunks_.size(), self_, world_size)
                                    : routes_of_compressed_mean(topology, self_, world_size, form_);
}

void PayloadMean::treat_residual_as_gathered() {
  // A stripe's owner compresses the sum, in which its residual counts once anyway.
  for (Chunk& chunk : chunks_) chunk.was_gathered = summands_ == 1;
}

std::vector<StatePiece> PayloadMean::pieces() const {
  std::vector<StatePiece> all;
  for (const Chunk& chunk : chunks_) {
    const std::size_t begin = all.empty() ? 0 : all.back().begin + all.back().size;
    for (const StatePiece& piece : chunk.compressor->state_pieces())
      all.push_back({begin + piece.begin, piece.size, chunk.state + piece.state_begin, piece.state_size});
  }
  return all;
}

void PayloadMean::begin(std::span<float> vector, float weight, MessageContext context) {
  vector_ = vector;
  own_weight_ = weight;
  context_ = context;
  rng_.emplace(seed_, Purpose::compression, static_cast<std::uint64_t>(self_), context.stream());
  for (Chunk& chunk : chunks_) chunk.weight = weight;
  std::ranges::fill(messages_, SharedBytes());
  if (!is_reduce_scatter()) messages_[static_cast<std::size_t>(self_)] = encode(chunks_.front());
}

SharedBytes PayloadMean::outgoing(std::size_t stage, const Send& send) {
  const auto number = static_cast<std::size_t>(send.chunk);
  if (!is_reduce_scatter()) return messages_[number];
  Chunk& chunk = chunks_[number];
  if (stage < reducing_stages_) return encode(chunk);
  SharedBytes& complete = messages_[number];
  if (complete.size() == 0) {
    if (summands_ != 1) std::ranges::for_each(values_of(chunk), [by = summands_](float& x) { x *= by; });
    complete = encode(chunk);
    const auto decoded = decode_complete(chunk, decode(chunk, complete).value().content);
    if (!decoded) throw std::logic_error("PayloadMean: " + decoded.fault().reason);
  }
  return complete;
}

Result<std::monostate> PayloadMean::take(std::size_t, const Receive& receive, SharedBytes message) {
  const auto number = static_cast<std::size_t>(receive.chunk);
  if (!is_reduce_scatter()) {
    messages_[number] = std::move(message);
    return std::monostate{};
  }
  Chunk& chunk = chunks_[number];
  const auto decoded = decode(chunk, message);
  if (!decoded) return decoded.fault();
  const std::span<float> values = values_of(chunk);
  if (receive.combine == Combine::copy) {
    messages_[number] = std::move(message);
    return decode_complete(chunk, decoded.value().content);
  }
  const float total = chunk.weight + decoded.value().weight;
  const float own = total > 0 ? chunk.weight / total : 0;
  for (float& x : values) x *= own;
  chunk.weight = total;
  return chunk.compressor->decompress_add(decoded.value().content,
                                          total > 0 ? decoded.value().weight / total : 0, values);
}

Result<std::monostate> PayloadMean::finish() {
  if (is_reduce_scatter()) return std::monostate{};
  const Chunk& whole = chunks_.front();
  std::vector<Content> contents;
  float total = 0;
  const auto of_rank = [](std::size_t rank, const Fault& fault) {
    return Fault{fault.kind, "rank " + std::to_string(rank) + ": " + fault.reason, static_cast<Rank>(rank)};
  };
  for (std::size_t rank = 0; rank < messages_.size(); ++rank) {
    auto decoded = decode(whole, messages_[rank]);
    if (!decoded) return of_rank(rank, decoded.fault());
    total += decoded.value().weight;
    contents.push_back(std::move(decoded).value());
  }
  std::ranges::fill(vector_, 0.0F);
  for (std::size_t rank = 0; rank < contents.size() && total > 0; ++rank) {
    const auto added =
        whole.compressor->decompress_add(contents[rank].content, contents[rank].weight / total, vector_);
    if (!added) return of_rank(rank, added.fault());
  }
  return std::monostate{};
}

SharedBytes PayloadMean::encode(Chunk& chunk) {
  std::span<float> state = leftovers().subspan(chunk.state, chunk.compressor->state_floats());
  // Receivers ignore a message of weight 0, so compress it with a dummy residual and keep the real one.
  FloatBuffer unused(chunk.weight > 0 ? 0 : state.size(), 0.0F);
  if (!unused.empty()) state = unused;
  if (std::exchange(chunk.was_gathered, false) && chunk.weight > 0) {
    for (float& x : state) x *= own_weight_ / chunk.weight;
  }
  const Compressed compressed =
      chunk.compressor->compress({nullptr, values_of(chunk)}, state, context_, *rng_);
  ByteBuffer message(kWeightBytes + compressed.payload.size());
  std::memcpy(message.data(), &chunk.weight, kWeightBytes);
  std::ranges::copy(compressed.payload.bytes, message.begin() + kWeightBytes);
  return SharedBytes::of(std::move(message));
}

Result<std::monostate> PayloadMean::decode_complete(const Chunk& chunk, const Compressed& content) const {
  if (summands_ == 1) return chunk.compressor->decompress(content, values_of(chunk));
  std::ranges::fill(values_of(chunk), 0.0F);
  return chunk.compressor->decompress_add(content, 1 / summands_, values_of(chunk));
}

Result<PayloadMean::Content> PayloadMean::decode(const Chunk& chunk, const SharedBytes& message) {
  float weight;
  if (message.size() < sizeof weight) return malformed("a message without a weight");
  std::memcpy(&weight, message.bytes.data(), sizeof weight);
  if (!(weight >= 0 && std::isfinite(weight))) return malformed("an invalid weight");
  return Content{weight, {chunk.size, {message.owner, message.bytes.subspan(kWeightBytes)}}};
}

}  // namespace gossamer
