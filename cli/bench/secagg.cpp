#include <sodium.h>

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <nlohmann/json.hpp>
#include <numeric>

#include "cli/bench/parts.h"
#include "cli/bench/privacy.h"
#include "cli/flags.h"
#include "core/error.h"
#include "privacy/secure_sum/sum_client.h"
#include "privacy/secure_sum/sum_server.h"

namespace gossamer {
namespace secure_sum {
namespace {

constexpr std::uint32_t kSummedValues = 100'000;
constexpr double kColludingShare = 0.1;
constexpr double kLeastLostShare = 0.1;  // the least share of lost clients that a plan tolerates
constexpr int kServerRepeats = 5;

// Adds the CPU time of its lifetime to a number of milliseconds.
class CpuTimer {
 public:
  explicit CpuTimer(double& total_ms) : total_ms_(total_ms) { total_ms_ -= now_ms(); }
  ~CpuTimer() { total_ms_ += now_ms(); }

 private:
  static double now_ms() {
    timespec time{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return static_cast<double>(time.tv_sec) * 1e3 + static_cast<double>(time.tv_nsec) / 1e6;
  }

  double& total_ms_;
};

// Returns the time that libsodium alone needs for the masks, in a cached buffer, and for the key agreements.
double bare_crypto_ms(std::size_t masks, std::size_t agreements, std::uint32_t bits) {
  const Key key = random_key();
  const PublicKey other = public_key_of(random_key());
  std::array<unsigned char, 16384> buffer{};
  double total_ms = 0;
  {
    const CpuTimer timer(total_ms);
    for (std::size_t left = masks * kSummedValues * mask_bytes_per_value(bits); left > 0;) {
      const std::size_t now = std::min(left, buffer.size());
      crypto_stream_chacha20_xor(buffer.data(), buffer.data(), now, other.data(), key.value.data());
      left -= now;
    }
    for (std::size_t i = 0; i < agreements; ++i)
      if (crypto_scalarmult(buffer.data(), key.value.data(), other.data()) != 0)
        throw RunError("gossamer bench secagg: a key agreement failed");
  }
  return total_ms;
}

// Times secure aggregation. Lost clients leave after sending their shares, which costs the server most.
class SecureSumBench {
 public:
  SecureSumBench(std::uint32_t clients, double lost_share, std::uint32_t bits)
      : context_(make_sum_context(clients, lost_share, bits)),
        bits_(bits),
        survivors_(clients - clients_in_fraction(lost_share, clients)) {}

  nlohmann::ordered_json run() {
    const Residues sum = run_sum();
    // The server's work is too short to time once, so replay it on the recorded answers and take the median.
    std::vector<std::pair<double, double>> times;
    const int repeats = survivors_ == context_.size() || context_.size() <= 100 ? kServerRepeats : 1;
    times.reserve(repeats);
    for (int repeat = 0; repeat < repeats; ++repeat) times.emplace_back(server_ms(), server_bare_crypto_ms());
    std::ranges::sort(times, {}, [](const auto& pair) { return pair.first / pair.second; });
    const auto [server, server_reference] = times[times.size() / 2];
    const double client = client_ms_ / survivors_, client_reference = client_reference_ms_ / references_;
    return {{"clients", context_.size()},
            {"lost", context_.size() - survivors_},
            {"values", kSummedValues},
            {"bits", bits_},
            {"neighbours", context_.plan().neighbours},
            {"threshold", context_.plan().threshold},
            {"client_ms", client},
            {"client_reference_ms", client_reference},
            {"client_ratio", client / client_reference},
            {"server_ms", server},
            {"server_reference_ms", server_reference},
            {"server_ratio", server / server_reference},
            {"correct", sum == expected_}};
  }

 private:
  static Context make_sum_context(std::uint32_t clients, double lost_share, std::uint32_t bits) {
    Terms terms{.id = {1, 0},
                .cohort = std::vector<ClientId>(clients),
                .colluding = clients_in_fraction(kColludingShare, clients),
                .lost = clients_in_fraction(std::max(lost_share, kLeastLostShare), clients),
                .shape = {kSummedValues, bits, 0}};
    std::iota(terms.cohort.begin(), terms.cohort.end(), 0);
    return Context::of(terms).value();
  }

  Residues run_sum() {
    std::vector<SumClient> clients;
    for (const ClientId client : context_.terms().cohort) clients.emplace_back(client, SiteRules{});
    SumServer server(context_);
    server.expect_model(model_);
    for (; server.is_open(); server.close_step())
      for (const ClientId client : server.asked())
        if (client < survivors_ || server.step() < Step::mask) {
          answers_[index_of(server.step())].push_back(run_client_step(clients[client], client, server));
          server.take(client, answers_[index_of(server.step())].back());
        }
    reduce(expected_, bits_);
    return server.sum();
  }

  Bytes run_client_step(SumClient& client, ClientId id, const SumServer& server) {
    const Bytes question = server.question(id);
    std::vector<std::uint32_t> values;
    if (server.step() == Step::mask) {
      values.resize(kSummedValues);
      std::iota(values.begin(), values.end(), static_cast<std::uint32_t>(id) * 2654435761U);
      for (std::size_t i = 0; i < values.size(); ++i) expected_.values[i] += values[i];
      if (id % 5 == 0) {
        const std::size_t neighbours = context_.plan().neighbours;
        client_reference_ms_ += bare_crypto_ms(neighbours + 1, 2 * neighbours, bits_);
        ++references_;
      }
    }
    double of_lost_client_ms = 0;
    const CpuTimer timer(id < survivors_ ? client_ms_ : of_lost_client_ms);
    return (values.empty() ? client.answer(question) : client.mask(question, {model_, values, bits_}))
        .value();
  }

  double server_ms() const {
    double total_ms = 0;
    {
      const CpuTimer timer(total_ms);
      SumServer server(Context::of(context_.terms()).value());
      server.expect_model(model_);
      for (; server.is_open(); server.close_step()) {
        const std::vector<Bytes>& answers = answers_[index_of(server.step())];
        for (const ClientId client : server.asked()) {
          server.question(client);
          if (client < std::ssize(answers)) server.take(client, answers[client]);
        }
      }
      server.sum();
    }
    return total_ms;
  }

  double server_bare_crypto_ms() const {
    std::size_t pairs = 0;
    for (Position lost = survivors_; lost < context_.size(); ++lost)
      for (const Position holder : context_.holders(lost)) pairs += holder < survivors_ ? 1 : 0;
    return bare_crypto_ms(survivors_ + pairs, pairs, bits_);
  }

  const Context context_;
  const std::uint32_t bits_, survivors_;
  const Digest model_ = model_digest(0, {}, {});
  std::array<std::vector<Bytes>, kSteps> answers_;
  Residues expected_ = Residues::zeros(context_.terms().shape);
  double client_ms_ = 0, client_reference_ms_ = 0;
  int references_ = 0;
};

std::vector<std::uint32_t> cohorts_to_bench(const CommandLine& line) {
  if (!line.extra.contains("cohort")) return {100, 1000};
  return {static_cast<std::uint32_t>(integer_of_flag(line, "cohort", 10, 2000))};
}

}  // namespace
}  // namespace secure_sum

int bench_secagg(const CommandLine& line) {
  const std::vector<std::uint32_t> cohorts = secure_sum::cohorts_to_bench(line);
  std::ofstream json = open_json(line);
  auto rows = nlohmann::ordered_json::array();
  std::printf("%7s %5s %4s %10s %9s %10s %6s %10s %6s\n", "clients", "lost", "bits", "neighbours",
              "threshold", "client_ms", "ratio", "server_ms", "ratio");
  for (const std::uint32_t clients : cohorts)
    for (const auto& [lost, bits] : {std::pair(0.0, 16U), {0.0, 32U}, {0.1, 32U}, {0.3, 32U}}) {
      const auto row = secure_sum::SecureSumBench(clients, lost, bits).run();
      if (row["correct"] != true) throw RunError("gossamer bench secagg: a wrong sum");
      const auto figure = [&](const char* key) { return row[key].get<double>(); };
      std::printf("%7u %5.0f %4u %10.0f %9.0f %10.2f %6.2f %10.1f %6.2f\n", clients, figure("lost"), bits,
                  figure("neighbours"), figure("threshold"), figure("client_ms"), figure("client_ratio"),
                  figure("server_ms"), figure("server_ratio"));
      std::fflush(stdout);
      rows.push_back(row);
    }
  if (json.is_open()) json << rows.dump(2) << '\n';
  return 0;
}

}  // namespace gossamer
