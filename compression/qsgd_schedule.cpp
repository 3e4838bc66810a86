#include "compression/qsgd_schedule.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>
#include <string>

#include "core/error.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr const char* kQsgdSchedule = "compression.qsgd.schedule";

// Returns the schedule as a map from a first round to its bit width.
std::map<Round, int> qsgd_bits_by_first_round(const Options& options) {
  std::map<Round, int> stages{{1, std::stoi(options.text("compression.qsgd.bits"))}};
  if (!has_qsgd_schedule(options)) return stages;
  Round last = 0;
  for (const std::string& word : split(options.text(kQsgdSchedule))) {
    const char* const begin = word.c_str() + std::min(word.find_first_not_of(' '), word.size());
    Round round = 0;
    const std::string_view bits = std::from_chars(begin, word.c_str() + word.size(), round).ptr;
    if (round <= last || (bits != ":2" && bits != ":4" && bits != ":8"))
      throw ConfigError(
          kQsgdSchedule + (" = " + options.text(kQsgdSchedule)) +
          ": expected ROUND:BITS with rising rounds from 1, and 2, 4 or 8 bits, as in 1:8,11:4,31:2");
    stages[last = round] = bits[1] - '0';
  }
  return stages;
}

// QSGD by a schedule. A message's length tells its bit width, so a receiver need not know the round.
class ScheduledQsgd final : public Compressor {
 public:
  ScheduledQsgd(Options options, const MakeFixedQsgd& make) {
    const std::map<Round, int> stages = qsgd_bits_by_first_round(options);
    std::map<int, std::size_t> lengths;
    for (const auto& [round, bits] : stages) lengths[bits] = 0;
    for (auto& [bits, length] : lengths) {
      options.set("compression.qsgd.bits", std::to_string(bits));
      std::unique_ptr<Compressor> fixed = make(options);
      if (by_length_.empty()) traits_ = fixed->traits();  // the narrowest has the weakest traits
      length = fixed->payload_bytes().value();
      // For a tiny model, two bit widths may give the same payload length. The wider then replaces the
      // narrower.
      by_length_[length] = std::move(fixed);
    }
    for (const auto& [round, bits] : stages) by_round_[round] = by_length_[lengths[bits]].get();
  }

  CompressorTraits traits() const noexcept override { return traits_; }
  std::size_t state_floats() const override { return compressor_for_round(1).state_floats(); }
  std::vector<StatePiece> state_pieces() const override { return compressor_for_round(1).state_pieces(); }

  Compressed compress(SharedFloats values, std::span<float> state, MessageContext context,
                      Rng& rng) const override {
    return compressor_for_round(context.round).compress(std::move(values), state, context, rng);
  }
  Result<std::monostate> decompress_add(const Compressed& content, float weight,
                                        std::span<float> sum) const override {
    return compressor_for_payload(content).decompress_add(content, weight, sum);
  }
  Result<std::monostate> decompress(const Compressed& content, std::span<float> values) const override {
    return compressor_for_payload(content).decompress(content, values);
  }

 private:
  const Compressor& compressor_for_round(Round round) const {
    return *std::prev(by_round_.upper_bound(std::max<Round>(round, 1)))->second;
  }
  // Returns the compressor for a payload's length, or for an unknown length any one, which will refuse it.
  const Compressor& compressor_for_payload(const Compressed& content) const {
    const auto found = by_length_.find(content.payload.size());
    return found == by_length_.end() ? compressor_for_round(1) : *found->second;
  }

  CompressorTraits traits_;
  std::map<std::size_t, std::unique_ptr<Compressor>> by_length_;
  std::map<Round, const Compressor*> by_round_;
};

}  // namespace

int fewest_qsgd_bits(const Options& options) {
  int fewest = 8;
  for (const auto& [round, bits] : qsgd_bits_by_first_round(options)) fewest = std::min(fewest, bits);
  return fewest;
}

void stretch_qsgd_schedule(Options& options, double rounds) {
  constexpr double kNever = 1e15;
  std::vector<std::string> words;
  for (const auto& [round, bits] : qsgd_bits_by_first_round(options)) {
    const double before = static_cast<double>(round - 1) * std::min(rounds, kNever);
    if (before < kNever)
      words.push_back(std::to_string(std::llround(before) + 1) + ':' + std::to_string(bits));
  }
  options.set(kQsgdSchedule, joined(words, ","));
}

std::unique_ptr<Compressor> make_scheduled_qsgd(const Options& options, const MakeFixedQsgd& make) {
  return std::make_unique<ScheduledQsgd>(options, make);
}

}  // namespace gossamer
