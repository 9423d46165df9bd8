#include "client/driver/standbys.h"

#include <optional>
#include <utility>

#include <lockd/boot_clock.h>

namespace lockd::client {

Standbys::Standbys(const Loop& loop, const SessionConfig& config, uint64_t seed,
                   std::function<void()> on_change)
    : loop_(loop),
      on_change_(std::move(on_change)),
      plan_(config, seed),
      places_(config.endpoints.size()) {}

Standbys::~Standbys() {
  for (const Place& place : places_) {
    if (place.connection != nullptr) place.connection->Close();
  }
}

LocalTime Standbys::Follow(LocalTime now, const SessionFsm& session) {
  if (session.is_attached() && !plan_.is_attached()) plan_.OnAttached(session.attachment());
  if (!session.is_attached() && plan_.is_attached()) {
    plan_.OnDetached(now, session.lease().jeopardy());
  }
  const StandbyPlan::Actions actions = plan_.TakeActions(now);
  for (const size_t place : actions.close) Close(place);
  for (const size_t place : actions.dial) {
    places_[place].dial =
        loop_.dials->AddSpare(plan_.address(place), [this, place] { Dial(place); });
  }
  return actions.next_wakeup;
}

std::shared_ptr<Connection> Standbys::Take(LocalTime now, absl::string_view leader,
                                           std::string* address) {
  const std::optional<size_t> place = plan_.Take(now, leader);
  if (!place) return nullptr;
  *address = plan_.address(*place);
  return std::exchange(places_[*place].connection, nullptr);
}

void Standbys::CloseAll() {
  for (size_t place = 0; place < places_.size(); ++place) Close(place);
}

void Standbys::Dial(size_t place) {
  plan_.OnDialling(BootClock::Read(), place);
  places_[place].connection = std::make_shared<Connection>(loop_, this, LinkId(place));
  places_[place].connection->Dial(plan_.address(place));
  on_change_();
}

void Standbys::EndDial(size_t place) {
  if (std::exchange(places_[place].dial, nullptr) != nullptr) loop_.dials->Schedule();
}

void Standbys::Close(size_t place) {
  EndDial(place);
  const std::shared_ptr<Connection> connection = std::exchange(places_[place].connection, nullptr);
  if (connection != nullptr) connection->Close();
}

void Standbys::OnConnected(Connection& connection) {
  connection.Send(plan_.Hello());
}

void Standbys::OnBytes(Connection& connection, absl::string_view bytes) {
  const size_t place = connection.link().value();
  if (!plan_.OnBytes(BootClock::Read(), place, bytes)) {
    Close(place);
  } else if (places_[place].dial != nullptr) {
    connection.ProbeWhileIdle();
    EndDial(place);
  }
  on_change_();
}

void Standbys::OnClosed(Connection& connection) {
  const size_t place = connection.link().value();
  plan_.OnClosed(BootClock::Read(), place);
  Close(place);
  on_change_();
}

}  // namespace lockd::client
