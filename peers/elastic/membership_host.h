#pragma once

#include <map>
#include <optional>
#include <string>

#include "peers/elastic/leader.h"
#include "server/driver/connections.h"

namespace gossamer {

// Runs a membership::Leader over Connections: it admits and dismisses peers, carries their messages, and
// tracks how long no membership can form. No clock. One thread.
class MembershipHost {
 public:
  using Clock = Transport::Clock;

  // The callbacks that a rendezvous implements. They may call the MembershipHost.
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void tell(ClientId client, const Frame& frame) = 0;
    // Inspects an answer. The leader gets the answer afterwards, if the peer has been added by then.
    virtual void check(const membership::Answer& /*answer*/) {}
    // Tells the peer that it is expelled, and calls dismiss().
    virtual void expel(ClientId client, const std::string& reason) = 0;
    // Drops the owner's records of a peer, as the first step of dismiss().
    virtual void forget(ClientId client, const std::string& reason, bool is_loss) = 0;
    // Notes a new membership, after its members were told.
    virtual void enter(const membership::Membership& formed) = 0;
    virtual void lose_state() {}
  };
  struct Wait {
    Clock::time_point since;
    bool is_logged = false;
  };

  // Both references must outlive this object.
  MembershipHost(Owner& owner, Connections& connections, std::uint64_t run_id)
      : owner_(owner), connections_(connections), run_id_(run_id) {}

  // Welcomes a new connection, whose peer then awaits add(). Returns false if the connection is not new.
  bool admit(const Connections::Applicant& applicant);
  void add(ClientId client);
  void dismiss(ClientId client, const std::string& reason, bool is_loss = true);
  // Handles a leave frame or a membership answer, and ignores all other frames.
  void handle_frame(const Frame& frame);

  // Starts a leader, which waits for all added peers. `first`: as Leader::set_first_state().
  void start_leader(std::int64_t min_members, std::optional<membership::StateId> first = std::nullopt,
                    membership::MajorityRule majority = membership::MajorityRule::never);
  void stop_leader() noexcept { leader_.reset(); }
  bool has_leader() const noexcept { return leader_.has_value(); }
  const std::optional<membership::Leader>& leader() const noexcept { return leader_; }
  void allow_steps_to(Round step) { perform(leader_->allow_steps_to(step)); }

  bool has(ClientId client) const { return peers_.contains(client); }
  std::int64_t peer_count() const noexcept { return std::ssize(peers_); }
  // Returns the current wait, if peers lack a leader, enough peers, a majority, or a holder of the state.
  std::optional<Wait>& wait(Clock::time_point now);

 private:
  void perform(const membership::Leader::Actions& actions);

  Owner& owner_;
  Connections& connections_;
  const std::uint64_t run_id_;
  std::map<ClientId, std::optional<membership::Ready>> peers_;  // each peer's Ready, until it is a member
  std::optional<membership::Leader> leader_;
  std::int64_t min_members_ = 0;
  bool state_is_lost_ = false;
  std::optional<Wait> wait_;
};

}  // namespace gossamer
