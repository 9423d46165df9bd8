#include "client/net/loop.h"

#include <boost/asio/system_executor.hpp>

namespace lockd {

client::Loop::Loop(const boost::asio::any_io_executor& executor,
                   std::shared_ptr<ClientTls> with_tls,
                   const std::shared_ptr<internal::BackgroundLoop>& owner,
                   const ClientOptions& options, std::weak_ptr<KeptConnections> with_kept)
    : handlers(owner ? nullptr : internal::HandlerQueue::Of(executor)),
      io(owner ? &owner->context() : handlers->io()),
      io_strand(io != nullptr ? std::optional(boost::asio::make_strand(*io)) : std::nullopt),
      strand(io != nullptr ? Strand(*io_strand) : Strand(boost::asio::make_strand(executor))),
      background(owner.get()),
      anchor(owner),
      names(std::make_shared<net::Names>()),
      warnings(std::make_shared<internal::Warnings>(options, MakeCompletionContext())),
      tls(std::move(with_tls)),
      kept(std::move(with_kept)) {
  if (tls != nullptr) tls->set_warnings(warnings);
  if (Environment* environment = Environment::Get(); environment != nullptr)
    registration = environment->Enter(*this);
}

boost::asio::any_io_executor internal::CompletionContext::executor() const {
  if (background != nullptr) return background->callback_executor();
  if (handlers != nullptr) return handlers->executor();
  return boost::asio::system_executor();
}

}  // namespace lockd
