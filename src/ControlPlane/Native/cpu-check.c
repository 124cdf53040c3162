// Runs before the .NET runtime, which would abort on an older CPU without naming the remedy.
#include <stdio.h>
#include <unistd.h>

__attribute__((constructor(101))) static void require_x86_64_v3(void)
{
    __builtin_cpu_init();
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi2") && __builtin_cpu_supports("fma")) return;
    fputs("error: this build of controlplane needs a CPU with AVX2, BMI2 and FMA (x86-64-v3); "
          "use controlplane-linux-x64-portable, or give the virtual machine the host's CPU type\n", stderr);
    _exit(1);
}
