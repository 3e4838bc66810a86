// gossamer audit: a summary of sites' records, and their comparison with each other and with a run's folder.
#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <tuple>

#include "core/metrics/spent_epsilons.h"
#include "core/system/file_mapping.h"
#include "core/tensors/safetensors.h"
#include "core/tensors/tensor_type.h"
#include "core/text/printable.h"
#include "core/text/text.h"
#include "engine/site/commands.h"
#include "engine/site/hashes.h"
#include "engine/site/notices.h"
#include "privacy/secure_sum/key_files.h"

namespace gossamer {
namespace {

// A summary of one site's record of one run. Numbers are doubles, since a line may hold any number.
struct RecordedRun {
  std::string file, run, began, ended, key;
  RecordLine joined;                                             // the last line of kind join or refusal
  std::map<std::string, std::pair<std::uint64_t, double>> sent;  // by kind: frames and bytes
  std::optional<double> epsilon;
  std::set<std::string> hashes;                       // the hash of each line
  std::set<std::pair<double, std::string>> received;  // round and request hash
  std::map<double, std::set<std::string>> trained;    // model hashes by round
  std::pair<double, std::string> final_model{-1, ""};

  double client() const { return number_field(joined, "client", -1); }

  void add(const RecordLine& line, const std::string& hash) {
    const std::string kind = text_field(line, "kind");
    const double round = number_field(line, "round");
    ended = text_field(line, "time").substr(0, 16);
    if (began.empty()) began = ended;
    hashes.insert(hash);
    if (kind == "join" || (kind == "refusal" && client() < 0)) joined = line;
    if (kind == "final model") final_model = {round, text_field(line, "model")};
    if (kind == "update" && line.contains("model")) trained[round].insert(text_field(line, "model"));
    if (line.contains("epsilon")) epsilon = number_field(line, "epsilon", INFINITY);
    const std::string request = text_field(line, "received");
    if (!request.empty() && request != sha256_of(std::string_view())) received.emplace(round, request);
    if (!line.contains("bytes")) return;
    const std::string detail = text_field(line, "question", text_field(line, "reason"));
    auto& [frames, bytes] = sent[detail.empty() ? kind : kind + " \"" + detail + '"'];
    ++frames;
    bytes += number_field(line, "bytes");
  }
};

std::string count_text(double number) {
  return std::abs(number) < 1e15 ? std::to_string(std::llround(number)) : shortest(number);
}

std::string hash_of_model_file(const std::string& path) {
  const FileMapping file(path);
  const Safetensors content = parse_safetensors(path, file.text());
  std::vector<HashedTensor> tensors;
  for (const StoredTensor& tensor : content.tensors) {
    const TensorType type = tensor_type_named(tensor.type).value_or(TensorType::u8);
    const std::size_t width = element_bytes(type);
    tensors.push_back(
        {tensor.name, tensor.bytes.size() / width, [=](std::size_t begin, std::span<float> values) {
           if (to_floats(type, tensor.bytes.subspan(begin * width, values.size() * width), values))
             std::ranges::fill(values, NAN);
         }});
  }
  return sha256_of(std::move(tensors));
}

class Audit {
 public:
  explicit Audit(const SiteCommand& command) : command_(command) {}

  void read(const std::string& file) {
    const std::size_t first = visits_.size();
    const RecordVerification record =
        read_record(file, true, [&](const RecordLine& line, const std::string& hash) {
          const std::string run = text_field(line, "run");
          auto visit = std::ranges::find(std::span(visits_).subspan(first), run, &RecordedRun::run);
          if (visit == std::span(visits_).subspan(first).end()) {
            visits_.emplace_back().run = run;
            return visits_.back().add(line, hash);
          }
          visit->add(line, hash);
        });
    if (visits_.size() == first && !record.faults.empty()) throw FileError(file + ": is not a site's record");
    if (visits_.size() == first) empty_.push_back(file);
    const std::string key = record.last ? secure_sum::hex_of(record.last->key) : "";
    print_line(file + (visits_.size() == first ? ": is empty" : ": signed by " + key));
    for (RecordedRun& visit : std::span(visits_).subspan(first)) {
      visit.file = file;
      visit.key = key;
      summarise(visit);
    }
    for (const std::string& fault : record.faults) add_finding(file, fault);
  }

  void compare_models_of_sites() {
    std::map<std::pair<std::string, double>, const RecordedRun*> first;  // by run and round
    for (const RecordedRun& visit : visits_) {
      if (text_field(visit.joined, "sync") != "bsp") continue;
      for (const auto& [round, models] : visit.trained) {
        const RecordedRun& other = *first.try_emplace({visit.run, round}, &visit).first->second;
        if (other.trained.at(round) == models) continue;
        add_finding(visit.file,
                    "in round " + count_text(round) + " it has trained another model than " + other.file);
        break;
      }
    }
  }

  // Compares the sites' records with a run's folder, and returns the run's id.
  std::string compare_with_run(const std::filesystem::path& folder) {
    if (!std::filesystem::exists(folder / kSentModelsFile))
      throw FileError(folder.string() + ": has no " + kSentModelsFile +
                      "; expected a run in which a site kept a record");
    std::string run;
    std::set<std::tuple<double, double, std::string>> sent;
    read_json_lines(folder / kSentModelsFile, [&](std::size_t, const RecordLine& line, std::string_view) {
      run = text_field(line, "run", run);
      sent.emplace(number_field(line, "client"), number_field(line, "round"), text_field(line, "sent"));
    });
    if (run.empty()) throw FileError((folder / kSentModelsFile).string() + ": is damaged, and names no run");
    for (const std::string& file : empty_) add_finding(file, "is empty");
    std::map<double, RecordLine> ends;
    read_json_lines(folder / kSignaturesFile, [&](std::size_t, const RecordLine& line, std::string_view) {
      ends[number_field(line, "client")] = line;
    });
    std::vector<std::string> compared;
    for (const RecordedRun& visit : visits_) {
      if (visit.run != run || visit.client() < 0) continue;
      compared.push_back(count_text(visit.client()));
      const auto end = ends.extract(visit.client());
      if (!end && !visit.received.empty()) {
        add_finding(folder.string(), "it has no signature of site " + compared.back());
      } else if (end && text_field(end.mapped(), "key") != visit.key) {
        add_finding(visit.file, "the server has a signature of this site by another key");
      } else if (end && !visit.hashes.contains(text_field(end.mapped(), "line"))) {
        add_finding(visit.file,
                    "its end is cut off or changed: it lacks the last line that the server was shown");
      }
      for (const auto& [round, request] : visit.received) {
        if (sent.contains({visit.client(), round, request})) continue;
        add_finding(visit.file,
                    "in round " + count_text(round) + " it was sent another model than the run records");
        break;
      }
    }
    print_line(folder.string() + ": run " + run +
               ", compared with the records of sites: " + joined(compared));
    for (const auto& [client, end] : ends) {
      const auto cut = std::ranges::find(visits_, text_field(end, "key"), &RecordedRun::key);
      if (cut != visits_.end())
        add_finding(cut->file, "its end is cut off: it lacks this run, which the site has signed");
      if (cut == visits_.end()) print_line("  the record of site " + count_text(client) + " was not given");
    }
    if (compared.empty()) add_finding(folder.string(), "none of the records has this run");
    return run;
  }

  // Compares a model file with the final model that sites recorded for `run`; if empty, for any run.
  void compare_model(const std::string& file, const std::string& run) {
    std::map<std::string, double> last_rounds;
    for (const RecordedRun& visit : visits_) {
      if ((run.empty() || visit.run == run) && visit.final_model.first >= 0)
        last_rounds[visit.run] = std::max(last_rounds[visit.run], visit.final_model.first);
    }
    if (last_rounds.empty())
      return print_line(file + ": NOT CHECKED, since none of these sites has received a final model");
    const std::string hash = hash_of_model_file(file);
    std::set<std::string> matching;
    std::multimap<std::string, std::string> others;
    for (const RecordedRun& visit : visits_) {
      if (!last_rounds.contains(visit.run) || visit.final_model.first != last_rounds[visit.run]) continue;
      if (visit.final_model.second == hash) matching.insert(visit.run);
      if (visit.final_model.second != hash) others.emplace(visit.run, visit.file);
    }
    if (matching.empty()) return add_finding(file, "is not the final model that the sites have received");
    const std::string& own = *matching.begin();
    if (const auto other = others.find(own); other != others.end())
      return add_finding(other->second, "it has received another final model than " + file);
    print_line(file + ": is the final model of run " + own);
  }

  void report_findings() const {
    for (const std::string& finding : findings_) print_line("FOUND " + finding);
    if (!findings_.empty()) throw FileError("the audit has failed: " + findings_.front());
    print_line("no fault found");
  }

 private:
  void print_line(const std::string& line) const { command_.print(printable(line)); }
  void add_finding(const std::string& file, const std::string& what) {
    findings_.push_back(file + ": " + what);
  }

  void summarise(const RecordedRun& visit) const {
    const RecordLine& start = visit.joined;
    if (start.is_null()) return print_line("  run " + visit.run + ": its first line is missing");
    print_line("  run " + visit.run + " at " + text_field(start, "server") + ", " + visit.began + " to " +
               visit.ended + " UTC");
    if (visit.client() < 0) return print_line("    refused by the rule " + text_field(start, "rule"));
    print_line("    as site " + count_text(visit.client()) + "; " + text_field(start, "privacy"));
    std::vector<std::string> columns, kinds;
    for (const RecordLine& column : start.value("columns", RecordLine())) {
      if (column.is_string()) columns.push_back(column.get<std::string>());
    }
    if (!columns.empty()) print_line("    columns: " + joined(columns));
    for (const auto& [kind, sum] : visit.sent)
      kinds.push_back(std::to_string(sum.first) + " x " + kind + " (" + count_text(sum.second) + " bytes)");
    print_line("    sent: " + (kinds.empty() ? "nothing" : joined(kinds)));
    if (!visit.epsilon) return;
    print_line("    epsilon of all runs so far: " +
               (std::isinf(*visit.epsilon)
                    ? "no bound, since not all that was sent has this site's noise for one unit"
                    : in_hundredths(*visit.epsilon) + " at delta " + shortest(number_field(start, "delta"))));
  }

  const SiteCommand& command_;
  std::vector<RecordedRun> visits_;
  std::vector<std::string> findings_, empty_;
};

}  // namespace

void audit_command(const SiteCommand& command) {
  std::vector<std::filesystem::path> folders, models;
  Audit audit(command);
  for (const std::string& word : command.words) {
    if (std::filesystem::is_directory(word)) {
      folders.emplace_back(word);
    } else if (word.ends_with(".safetensors")) {
      models.emplace_back(word);
    } else {
      audit.read(word);
    }
  }
  if (folders.size() + models.size() == command.words.size())
    throw ConfigError("audit: expected a site's record, such as site/record.jsonl");
  audit.compare_models_of_sites();
  if (folders.empty())
    command.print("NOT CHECKED without the run's folder: whether a record's end is cut off");
  std::string run;
  for (const std::filesystem::path& folder : folders) {
    run = audit.compare_with_run(folder);
    audit.compare_model((folder / "model.safetensors").string(), run);
  }
  for (const std::filesystem::path& model : models)
    audit.compare_model(model.string(), folders.size() == 1 ? run : "");
  audit.report_findings();
}

}  // namespace gossamer
