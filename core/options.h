#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

enum class OptionKind { text, integer, real, flag };

// The restricted modes. Each refuses a changed setting that does not declare it with OptionSpec::in().
enum class Mode : std::uint16_t {
  none = 0,
  loop = 1,             // with a foreign loop: the engine honours it, whoever trains
  advice = 2,           // with a foreign loop: the loop may follow it
  built_in = 4,         // with a foreign loop: only for other clients' built-in models and data
  pipeline_server = 8,  // pipelines below a server
  pipeline_ring = 16,   // pipelines without one
  split = 32,           // split learning
  data_parallel = 64,   // data-parallel peers, which must agree on it
  peer = 128,           // a data-parallel peer, for itself
  rendezvous = 256,     // the rendezvous of such peers

  pipeline = pipeline_server | pipeline_ring,
  federated = loop | split,
  common = federated | pipeline,
  averaging = federated | pipeline_server,
  training = advice | pipeline | split,
  inputs = built_in | pipeline | split,
  updates = loop | pipeline_server | data_parallel,
  links = peer | rendezvous,
};
constexpr Mode operator|(Mode a, Mode b) {
  return static_cast<Mode>(static_cast<unsigned>(a) | static_cast<unsigned>(b));
}

// The use that a run makes of the file or folder that a setting names.
enum class FileUse : std::uint8_t {
  none,   // the value is not a path
  input,  // its content decides the result
  model,  // likewise, and so may its twin with the ending .pt or .safetensors
  other,  // keys, and whatever the run writes
};

// One key of the configuration. Built by the functions below, which read like the reference page:
//   real_option("client.lr", 0.1, "learning rate").above(0)
struct OptionSpec {
  std::string key;
  OptionKind kind = OptionKind::text;
  std::string default_value;
  std::string help;
  double minimum = -std::numeric_limits<double>::infinity();
  double maximum = std::numeric_limits<double>::infinity();
  bool minimum_excluded = false;
  bool may_be_infinite = false;
  std::vector<std::string> choices;  // empty: any text; of a flag: besides true and false
  // A key of one method is only accepted when one of the choosers (say "algorithm.name") has the value
  // `method`.
  std::vector<std::string> choosers;
  std::string method;
  bool is_new = false;    // see newer()
  bool is_local = false;  // see local()
  // Who decides the setting in a fleet.
  enum class Scope : std::uint8_t {
    shared,      // the server; a site that gives another value is refused
    by_default,  // the server, unless the site gives it
    site,        // each process for itself; never sent and never adopted
  };
  std::optional<Scope> scope{};  // if not set, local settings and free text are a site's, and others shared
  FileUse file_use = FileUse::none;
  Mode modes = Mode::none;  // the schema adds those of a method's chooser

  OptionSpec at_least(double bound) &&;
  OptionSpec above(double bound) &&;
  OptionSpec at_most(double bound) &&;
  OptionSpec or_infinite() &&;  // "inf" too
  OptionSpec one_of(std::vector<std::string> values) &&;
  // Newer than commit 1699ff9: part of Options::digest() only if it differs from its default, so that what
  // was stored before the key existed still opens.
  OptionSpec newer() &&;
  // Says where or how a process takes part, or describes its own files: never part of Options::digest().
  OptionSpec local() &&;
  // Scope::shared, for a local setting, or for free text that is never used as a path.
  OptionSpec shared() &&;
  // Scope::by_default: never part of Options::digest().
  OptionSpec by_default() &&;
  OptionSpec path(FileUse use) &&;
  OptionSpec in(Mode honouring) &&;

  bool is_in_any(Mode of) const { return (static_cast<unsigned>(modes) & static_cast<unsigned>(of)) != 0; }
};

OptionSpec text_option(std::string key, std::string default_value, std::string help);
OptionSpec integer_option(std::string key, std::int64_t default_value, std::string help);
OptionSpec real_option(std::string key, double default_value, std::string help);
OptionSpec flag_option(std::string key, bool default_value, std::string help);

// Every key that exists, in the order of the reference page.
class OptionSchema {
 public:
  // A key of a method that another chooser offers too is added once for each.
  void add(OptionSpec spec);
  const OptionSpec* find(std::string_view key) const;
  // The known key that an unknown one means, for "did you mean" (core/settings/key_hint.h).
  const std::string& nearest(std::string_view key) const;
  const std::vector<OptionSpec>& specs() const noexcept { return specs_; }

 private:
  std::vector<OptionSpec> specs_;
  std::map<std::string, std::size_t, std::less<>> index_;
};

// Where a setting's value comes from.
enum class Origin : std::uint8_t {
  by_default,
  given,
  guessed,   // by gossamer init, or from the ranks of mpirun
  required,  // by a method
  fitted,    // to the other settings or to the data
  stored,    // in the run that is resumed, in a model file, or in a config.ini that names no origins
  server,
};
struct Source {
  Origin origin = Origin::by_default;
  std::string reason{};
};

// A configuration: a value for every key of the schema, given or default. Reading it is type-checked at
// set(), so the getters cannot fail on a user's input; a getter of the wrong type or of an unknown key is a
// fault of the program (std::logic_error). Copyable; not thread-safe while being set.
class Options {
 public:
  explicit Options(std::shared_ptr<const OptionSchema> schema);

  // Throws ConfigError on an unknown key, a value of the wrong type, out of range or not among the choices.
  void set(std::string_view key, std::string_view value);
  // Likewise, and says why. A value that is set to itself keeps its source.
  void set(std::string_view key, std::string_view value, Source source);
  // Like set() for a rule's choice that counts as given.
  void fit(std::string_view key, std::string_view value, std::string reason);
  // Like set() for a value of the command: a flag, or a line of its file.
  void set_input(std::string_view key, std::string_view value, Origin origin = Origin::given);
  // Like set() for a value of an earlier run. It binds until forget_stored().
  void set_stored(std::string_view key, std::string_view value, Source source);
  // Like set() for a preset (an algorithm that fixes other keys). Throws ConfigError where the user gave the
  // key a different value; `reason` says who asks.
  void preset(std::string_view key, std::string_view value, std::string_view reason);
  // Gives a key that the user left alone a better default (one that depends on other keys).
  void set_default(std::string_view key, std::string_view value, std::string reason);
  // Like set_default(), but also replaces a value that was given.
  void reset(std::string_view key, std::string_view value, std::string reason = "");
  // Returns a key to the schema's default, as if the command had never had it.
  void unset(std::string_view key);
  // Leaves only the inputs of an earlier run, so that all else is chosen anew.
  void forget_stored();
  // Throws ConfigError where a key of a method was given and that method is not the chosen one.
  void check_methods() const;

  const std::string& text(std::string_view key) const;
  std::int64_t integer(std::string_view key) const;
  double real(std::string_view key) const;
  bool flag(std::string_view key) const;
  // Has a value that no set_default() replaces, whatever its source.
  bool given(std::string_view key) const;
  const Source& source(std::string_view key) const;
  bool is_stored(std::string_view key) const;
  // Whether the key is one of the chosen methods, or of none.
  bool applies(const OptionSpec& spec) const;
  // Given a value other than its default. A run's own config.ini gives every key, most of them at their
  // defaults.
  bool changed(std::string_view key) const;
  // Changed, or written by the user at its default.
  bool chosen(std::string_view key) const;
  // The value as text, whatever its type: for messages.
  const std::string& raw(std::string_view key) const;

  // The resolved configuration as INI: every key that applies to the chosen methods. Reading it back gives
  // the same configuration.
  std::string to_ini() const;
  // Equal for two configurations that must train the same model: all keys but those that say
  // where and how long a run happens (run.out, run.threads, client.id, server.listen, ... : see options.cpp),
  // and new ones that are at their defaults.
  std::uint64_t digest() const;
  const OptionSchema& schema() const noexcept { return *schema_; }
  // The user's own settings, whose names begin with "app.". set() takes any text for them. They count in
  // digest(), and the sites adopt them.
  const std::map<std::string, std::string>& app() const noexcept { return app_; }
  static bool is_app_key(std::string_view key) noexcept { return key.starts_with("app."); }

  // What set_input() was given, in its order, also if a rule has replaced the value since.
  struct Input {
    std::string key, value;
    Origin origin;
    bool operator==(const Input&) const = default;
  };
  const std::vector<Input>& inputs() const noexcept { return inputs_; }
  const Input* find_input(std::string_view key) const;

  // A value that resolve() gives a setting unless the user or the algorithm decides otherwise. set() takes one
  // as guess.client.NAME, guess.cohort.NAME, or guess.CONDITION.NAME for client.NAME. Guesses are no part of
  // to_ini() or digest().
  struct Guess {
    std::string condition;  // a value of client.optimizer, "steps" for algorithms that count steps, or empty
    std::string key, value;
  };
  const std::vector<Guess>& guesses() const noexcept { return guesses_; }
  void drop_guesses() noexcept { guesses_.clear(); }
  static bool is_guess_key(std::string_view key) noexcept { return key.starts_with("guess."); }

 private:
  struct Value {
    std::string text;
    std::string default_text;
    bool given = false;
    bool is_stored = false;
    Source source{};
  };
  const OptionSpec& spec_of(std::string_view key, OptionKind kind) const;
  std::size_t index_of(std::string_view key) const;

  std::shared_ptr<const OptionSchema> schema_;
  std::vector<Value> values_;  // parallel to schema_->specs()
  std::map<std::string, std::string> app_;
  std::vector<Guess> guesses_;
  std::vector<Input> inputs_;
};

}  // namespace gossamer
