// Runs main.cc out of two shared libraries, each of which has lockd's client.
#include <dlfcn.h>

#include <filesystem>
#include <iostream>

int main(int argc, char** argv) {
  const auto folder = std::filesystem::read_symlink("/proc/self/exe").parent_path();
  const auto original = folder / "libplugin.so";
  const auto copy = folder / "libplugin_copy.so";
  std::filesystem::copy_file(original, copy, std::filesystem::copy_options::overwrite_existing);
  for (const auto& path : {original, copy}) {
    void* const plugin = dlopen(path.c_str(), RTLD_NOW);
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
