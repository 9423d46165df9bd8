// Runs main.cc out of two shared libraries, each of which has lockd's client.
#include <dlfcn.h>

#include <filesystem>
#include <iostream>

int main(int argc, char** argv) {
  const char* const copy = PLUGIN ".copy";
  std::filesystem::copy_file(PLUGIN, copy, std::filesystem::copy_options::overwrite_existing);
  for (const char* path : {PLUGIN, copy}) {
    void* const plugin = dlopen(path, RTLD_NOW);
    // int plugin_main(int, char**)
    void* const entry = plugin == nullptr ? nullptr : dlsym(plugin, "_Z11plugin_mainiPPc");
    if (entry == nullptr) {
      std::cerr << dlerror() << '\n';
      return 1;
    }
    if (reinterpret_cast<int (*)(int, char**)>(entry)(argc, argv) != 0) return 1;
  }
  return 0;
}
