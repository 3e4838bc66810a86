// The format: Caldas et al., "LEAF: a benchmark for federated settings", 2018.
#include "datasets/leaf/leaf.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "datasets/files/data_file.h"

namespace gossamer {
namespace {

using Json = nlohmann::json;

constexpr std::int64_t kMostWidth = 1 << 24;

// Stores the values as bytes if all are multiples of 1/255 in [0, 1]. Returns whether they are.
bool store_as_pixels(const std::vector<float>& values, std::vector<std::uint8_t>& pixels) {
  const auto is_pixel = [](float value) {
    constexpr float kRounding = 1e-4F;
    const float scaled = value * 255;
    return scaled >= -kRounding && scaled <= 255 + kRounding &&
           std::abs(scaled - std::round(scaled)) <= kRounding;
  };
  if (!std::ranges::all_of(values, is_pixel)) return false;
  pixels.reserve(values.size());
  for (const float value : values)
    pixels.push_back(static_cast<std::uint8_t>(std::lround(std::clamp(value, 0.0F, 1.0F) * 255)));
  return true;
}

// Handles the events of the JSON parser. Depth counts open brackets: 1 is the document, 2 user_data, 3 a
// user, 4 its x or y, 5 an example's numbers.
class UserReader {
 public:
  explicit UserReader(LeafUsers& all) : all_(all) {}

  const std::string& reason() const { return reason_; }
  bool found_users() const { return found_users_; }

  bool null() { return on_other_value("null"); }
  bool boolean(bool) { return on_other_value("true or false"); }
  bool binary(const Json::binary_t&) { return on_other_value("bytes"); }
  bool number_integer(std::int64_t value) { return on_number(static_cast<double>(value)); }
  bool number_unsigned(std::uint64_t value) { return on_number(static_cast<double>(value)); }
  bool number_float(double value, const std::string&) { return on_number(value); }

  bool string(const std::string& text) {
    if (part_ == Part::none) return true;
    if (depth_ != 4) return refuse_raw("lists of strings, as Sent140 does");
    if (part_ == Part::x) {
      if (text.ends_with(".jpg") && !text.contains(' ')) return refuse_raw("names of images, as CelebA does");
      texts_ += text;
      return count_example(text.size(), true);
    }
    if (text.size() != 1)
      return refuse("y has a text of " + std::to_string(text.size()) + " bytes; expected one character");
    next_ += text;
    return true;
  }

  bool start_object(std::size_t) {
    if (part_ != Part::none) return on_other_value("an object");
    ++depth_;
    if (depth_ == 3 && in_users_) begin_user();
    return true;
  }

  bool key(const std::string& name) {
    if (depth_ == 1) in_users_ = name == "user_data";
    found_users_ = found_users_ || in_users_;
    if (!in_users_) return true;
    if (depth_ == 2) user_.name = name;
    if (depth_ == 3) expected_ = name == "x" ? Part::x : name == "y" ? Part::y : Part::none;
    return true;
  }

  bool end_object() {
    --depth_;
    return depth_ != 2 || !in_users_ || end_user();
  }

  bool start_array(std::size_t) {
    ++depth_;
    if (depth_ == 4 && in_users_) part_ = expected_;
    if (depth_ == 5) example_begin_ = values_.size();
    return true;
  }

  bool end_array() {
    --depth_;
    if (depth_ == 3) part_ = Part::none;
    return depth_ != 4 || part_ != Part::x || count_example(values_.size() - example_begin_, false);
  }

  bool parse_error(std::size_t, const std::string&, const nlohmann::detail::exception&) {
    reason_ = "not JSON from here on";
    return false;
  }

 private:
  enum class Part { none, x, y };

  bool refuse(const std::string& reason) {
    reason_ = (user_.name.empty() ? "" : "user " + shown(user_.name) + ": ") + reason;
    return false;
  }

  bool refuse_raw(const std::string& what) {
    return refuse("x has " + what +
                  "; turn them into arrays in Python, and write these with gossamer.save_data()");
  }

  bool on_other_value(const char* what) {
    return part_ == Part::none || refuse(std::string(what) + " in x or y; expected numbers or strings");
  }

  bool on_number(double value) {
    if (part_ == Part::y) return add_label(value);
    if (part_ != Part::x) return true;
    if (depth_ < 5) return refuse("x has numbers; expected a list of numbers, or a text, for each example");
    const auto narrow = static_cast<float>(value);
    if (!std::isfinite(narrow)) return refuse("a number that is too large");
    values_.push_back(narrow);
    return true;
  }

  void begin_user() {
    user_ = {std::move(user_.name), {}, {}, {}, {}};
    values_.clear();
    texts_.clear();
    next_.clear();
    examples_ = 0;
    expected_ = Part::none;
  }

  bool add_label(double label) {
    if (!(label >= 0 && label < kMostClasses) || label != std::floor(label))
      return refuse("y has a label that is not a whole number from 0 to " + std::to_string(kMostClasses - 1));
    user_.labels.push_back(static_cast<std::int32_t>(label));
    return true;
  }

  bool count_example(std::size_t width, bool is_text) {
    ++examples_;
    const auto signed_width = static_cast<std::int64_t>(width);
    if (all_.width == 0) {
      if (signed_width < 1 || signed_width > kMostWidth)
        return refuse("an example without numbers, or too many");
      all_.width = signed_width;
      all_.is_text = is_text;
    }
    if (all_.width == signed_width && all_.is_text == is_text) return true;
    return refuse("an example of " + std::to_string(width) + (is_text ? " characters" : " numbers") +
                  "; expected " + std::to_string(all_.width) + (all_.is_text ? " characters" : " numbers") +
                  " as in the first one");
  }

  bool end_user() {
    expected_ = Part::none;
    const std::size_t labels = all_.is_text ? next_.size() : user_.labels.size();
    if (labels != examples_ || (all_.is_text && !user_.labels.empty()))
      return refuse(std::to_string(examples_) + " examples in x and " + std::to_string(labels) +
                    (all_.is_text ? " characters" : " numbers") + " in y; expected as many");
    if (examples_ == 0) return true;
    if (all_.is_text) {
      const auto width = static_cast<std::size_t>(all_.width);
      user_.text.reserve(texts_.size() + next_.size());
      for (std::size_t i = 0; i < examples_; ++i) {
        user_.text.append(texts_, i * width, width);
        user_.text.push_back(next_[i]);
      }
    } else if (!store_as_pixels(values_, user_.pixels)) {
      user_.values.assign(values_.begin(), values_.end());
    }
    user_.labels.shrink_to_fit();
    all_.users.push_back(std::move(user_));
    user_ = {};
    return true;
  }

  LeafUsers& all_;
  std::string reason_;
  int depth_ = 0;
  bool in_users_ = false, found_users_ = false;
  Part expected_ = Part::none, part_ = Part::none;
  LeafUser user_;
  std::vector<float> values_;  // the current user's data, like the next members
  std::string texts_, next_;
  std::size_t examples_ = 0, example_begin_ = 0;
};

}  // namespace

void parse_leaf(std::string_view file, std::istream& in, LeafUsers& all) {
  UserReader users(all);
  if (!Json::sax_parse(in, &users)) {
    in.clear();
    refuse_file(file, static_cast<std::uint64_t>(std::max<std::streamoff>(0, in.tellg())), users.reason());
  }
  if (!users.found_users()) refuse_file(file, 0, "no user_data; expected a file of LEAF");
}

}  // namespace gossamer
