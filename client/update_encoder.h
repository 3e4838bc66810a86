#pragma once

#include <memory>
#include <span>

#include "client/journey.h"
#include "client/site_sums.h"
#include "compression/summed_form.h"
#include "privacy/agreed_settings.h"
#include "privacy/sum_wire.h"
#include "privacy/summed_notes.h"

namespace gossamer {

class Packing;

// The secure sum that takes the answer to an assignment.
struct SummedWork {
  secure_sum::Terms terms;
  secure_sum::Digest digest;
  SumRound round;
  SharedBytes invitation;
};

// The end of a journey under secure aggregation: an answer becomes integers, and these are masked. Each
// payload is a masked vector, a step of the protocol or a decline. One instance per thread.
class Summing {
 public:
  // `sums` may be shared with the other journeys of the process. Throws ConfigError if the settings do not
  // fit the layout.
  Summing(const Options& options, const ParameterLayout& layout, std::shared_ptr<SiteSums> sums);

  SiteSums& sums() const noexcept { return *sums_; }
  void share(std::shared_ptr<SiteSums> sums) noexcept { sums_ = std::move(sums); }
  // The following updates are those of a model under this mask; null: of a dense one.
  void use(const Options& options, const ParameterLayout& layout, std::shared_ptr<const Packing> packing);
  std::size_t state_floats() const { return form_->state_floats(); }

  // The answer to WorkTerms::kSum.
  SharedBytes step(const Assignment& question) const;
  // `content`: of request_digest(). A fault is the reason to decline.
  Result<std::shared_ptr<const SummedWork>> begin(const Assignment& work, const SumRequest& request,
                                                  secure_sum::ByteSpan content) const;
  // Both require Assignment::sum. An update that is not finite throws RunError, as in a compressor.
  SharedBytes mask(const Assignment& work, PrivateUpdate update, std::span<float> residuals) const;
  SharedBytes mask(const Assignment& question, const CompressedUpdate& answer) const;

 private:
  bool is_encoded(const Assignment& work) const noexcept;
  SharedBytes mask(const Assignment& work, const EncodedUpdate& vector) const;

  std::shared_ptr<SiteSums> sums_;
  std::shared_ptr<const Packing> packing_;
  std::unique_ptr<SummedForm> form_;
  std::unique_ptr<RoundEncoding> encoding_;
  SummedNotes notes_;
  AgreedSettings settings_;
  std::size_t floats_;
  bool has_line_search_;
  bool uniform_weights_;
};

// The reason of a failure may tell of the data. So it goes to this process's log, and the server gets this.
Fault concealed(const Fault& failure, const Assignment& work);

}  // namespace gossamer
