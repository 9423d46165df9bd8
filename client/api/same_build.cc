#include <lockd/detail/same_build.h>

namespace lockd::internal::build {

void lockd_and_the_program_must_be_built_with_the_same_Boost_version(BoostVersion*) {}
void lockd_and_the_program_must_be_built_with_the_same_Abseil_version(AbseilVersion*) {}
void lockd_and_the_program_must_be_built_with_the_same_standard_library_ABI(LibraryAbi*) {}
void lockd_and_the_program_must_be_built_with_the_same_Asio_backend(Backend*) {}
void lockd_and_the_program_must_be_built_with_the_same_Asio_thread_support(ThreadSupport*) {}
void lockd_and_the_program_must_be_built_with_the_same_Asio_handler_tracking(HandlerTracking*) {}
void lockd_and_the_program_must_be_built_with_the_same_Asio_default_executor(DefaultExecutor*) {}
void lockd_and_the_program_must_be_built_with_the_same_Asio_allocator_cache_size(CacheSize*) {}
void lockd_and_the_program_must_be_built_with_the_same_protobuf_version(ProtobufVersion*) {}
void lockd_and_the_program_must_be_built_with_the_same_RTTI_setting(Rtti*) {}
void lockd_and_the_program_must_be_built_with_the_same_Asio_thread_local_storage(ThreadLocals*) {}
void lockd_and_the_program_must_be_built_with_the_same_Asio_atomics(Atomics*) {}
void lockd_and_the_program_must_be_built_with_the_same_Asio_namespace(boost::asio::io_context*) {}

}  // namespace lockd::internal::build
