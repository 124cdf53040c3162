// A mock of NVIDIA's driver, with four GPUs of 80 GiB. MockDriver builds it as libnvidia-ml, as libcuda (CUDA) and as
// nvidia-smi (SMI). The layouts and the codes are those of NVML. Each file in the directory STATE holds one number:
//   init          what nvmlInit returns
//   hang          nvmlInit blocks while it is 1, and creates "hanging"
//   shift         rotates the minor numbers, as a boot can
//   error-N       what the calls for GPU N return
//   recovery-N    its recovery action
//   leftover-N    the PID of a process that has exited, but is still listed
// A process uses a GPU if its NVIDIA_VISIBLE_DEVICES names it and it has MOCK_MIB. MOCK_BUSY is its utilization.
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#if defined CUDA
const char *cuda_version(void) { return VERSION; }
#elif defined SMI
const char *cuda_version(void);

// Prints the version of the library that the loader found, and the device nodes that can be opened.
int main(void) {
    const char *nodes[] = {"0", "1", "2", "3", "ctl", "-uvm"};
    printf("driver %s:", cuda_version());
    for (int i = 0; i < 6; i++) {
        char path[32];
        sprintf(path, "/dev/nvidia%s", nodes[i]);
        if (open(path, O_RDWR) >= 0) printf(" nvidia%s", nodes[i]);
    }
    puts("");
}
#else
enum { SUCCESS, UNINITIALIZED, INVALID_ARGUMENT, NOT_SUPPORTED, NOT_FOUND = 6, INSUFFICIENT_SIZE };
enum { GPUS = 4, USERS_MAX = 64 };
typedef unsigned long long u64;
typedef struct { unsigned pid, mib, busy; } User;
typedef struct { u64 total, free, used; } Memory;
typedef struct { unsigned pid; u64 used; unsigned gpu_instance, compute_instance; } Process;
typedef struct { unsigned pid; u64 time; unsigned sm, memory, encoder, decoder; } Sample;
typedef struct { unsigned id, scope; long long time, latency; int type, result; u64 value; } Field;

static int is_initialized;

static int state(const char *name, long gpu) {
    char path[4096];
    snprintf(path, sizeof path, gpu < 0 ? "%s/%s" : "%s/%s-%ld", STATE, name, gpu);
    int value = 0;
    FILE *file = fopen(path, "r");
    if (file && fscanf(file, "%d", &value) != 1) value = 0;
    if (file) fclose(file);
    return value;
}

// A handle is the index plus one.
#define CHECK(handle) \
    long gpu = (long)handle - 1; \
    if (!is_initialized) return UNINITIALIZED; \
    if (gpu < 0 || gpu >= GPUS) return INVALID_ARGUMENT; \
    if (state("error", gpu)) return state("error", gpu)

static int text(char *buffer, unsigned length, const char *format, long gpu) {
    return snprintf(buffer, length, format, gpu) < (int)length ? SUCCESS : INSUFFICIENT_SIZE;
}

static unsigned users_of(long gpu, User *users) {
    unsigned count = 0;
    char uuid[16], path[300], *line = NULL;
    size_t size;
    sprintf(uuid, "GPU-mock%ld", gpu);
    if (state("leftover", gpu)) users[count++] = (User){state("leftover", gpu), 100, 0};
    DIR *all = opendir("/proc");
    for (struct dirent *entry; count < USERS_MAX && (entry = readdir(all));) {
        User user = {atoi(entry->d_name), 0, 0};
        sprintf(path, "/proc/%s/environ", entry->d_name);
        FILE *file = user.pid ? fopen(path, "r") : NULL;
        if (!file) continue;
        int sees = 0;
        while (getdelim(&line, &size, 0, file) > 0) {
            sscanf(line, "MOCK_MIB=%u", &user.mib);
            sscanf(line, "MOCK_BUSY=%u", &user.busy);
            if (strstr(line, "NVIDIA_VISIBLE_DEVICES=") == line && strstr(line, uuid)) sees = 1;
        }
        fclose(file);
        if (sees && user.mib) users[count++] = user;
    }
    closedir(all);
    return count;
}

int nvmlInit_v2(void) {
    if (state("hang", -1)) close(creat(STATE "/hanging", 0644));
    while (state("hang", -1)) usleep(50000);
    int result = state("init", -1);
    is_initialized = result == SUCCESS;
    return result;
}

int nvmlShutdown(void) { is_initialized = 0; return SUCCESS; }
int nvmlSystemGetDriverVersion(char *buffer, unsigned length) { return text(buffer, length, VERSION, 0); }
int nvmlDeviceGetCount_v2(unsigned *count) { *count = GPUS; return is_initialized ? SUCCESS : UNINITIALIZED; }
int nvmlDeviceGetHandleByIndex_v2(unsigned index, long *handle) { CHECK(index + 1); *handle = gpu + 1; return SUCCESS; }
int nvmlDeviceGetUUID(long h, char *out, unsigned size) { CHECK(h); return text(out, size, "GPU-mock%ld", gpu); }
int nvmlDeviceGetName(long h, char *out, unsigned size) { CHECK(h); return text(out, size, "NVIDIA Mock 80GB", 0); }
int nvmlDeviceGetMigMode(long h, unsigned *current, unsigned *pending) { CHECK(h); return NOT_SUPPORTED; }
int nvmlDeviceGetRemappedRows(long h, int *a, int *b, int *c, int *d) { CHECK(h); return NOT_SUPPORTED; }

int nvmlDeviceGetMinorNumber(long h, unsigned *minor) {
    CHECK(h);
    *minor = (unsigned[]){2, 0, 3, 1}[(gpu + state("shift", -1)) % GPUS];
    return SUCCESS;
}

int nvmlDeviceGetMemoryInfo(long h, Memory *memory) {
    CHECK(h);
    User users[USERS_MAX];
    *memory = (Memory){80ULL << 30, 0, 0};
    for (unsigned i = users_of(gpu, users); i--;) memory->used += (u64)users[i].mib << 20;
    memory->free = memory->total - memory->used;
    return SUCCESS;
}

int nvmlDeviceGetUtilizationRates(long h, unsigned rates[2]) {
    CHECK(h);
    User users[USERS_MAX];
    rates[0] = rates[1] = 0;
    for (unsigned i = users_of(gpu, users); i--;) rates[0] += users[i].busy;
    return SUCCESS;
}

int nvmlDeviceGetFieldValues(long h, int count, Field *fields) {
    CHECK(h);
    for (int i = 0; i < count; i++) {
        fields[i].result = fields[i].id == 230 ? SUCCESS : NOT_SUPPORTED;
        fields[i].type = 1;
        fields[i].value = state("recovery", gpu);
    }
    return SUCCESS;
}

int nvmlDeviceGetComputeRunningProcesses_v2(long h, unsigned *count, Process *processes) {
    CHECK(h);
    User users[USERS_MAX];
    unsigned capacity = *count;
    *count = users_of(gpu, users);
    if (*count > capacity) return INSUFFICIENT_SIZE;
    for (unsigned i = 0; i < *count; i++) processes[i] = (Process){users[i].pid, (u64)users[i].mib << 20, -1, -1};
    return SUCCESS;
}

// Only busy processes have a sample.
int nvmlDeviceGetProcessUtilization(long h, Sample *samples, unsigned *count, u64 since) {
    CHECK(h);
    User users[USERS_MAX];
    unsigned capacity = *count, found = users_of(gpu, users);
    if (found > capacity) return *count = found, INSUFFICIENT_SIZE;
    *count = 0;
    for (unsigned i = 0; i < found; i++) {
        if (users[i].busy) samples[(*count)++] = (Sample){users[i].pid, since + 1, users[i].busy};
    }
    return *count ? SUCCESS : NOT_FOUND;
}
#endif
