using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Agent.Devices;

/// <summary>The short-lived process that reads NVML for the agent (ADR 282).</summary>
public static class GpuProbe
{
    /// <summary>The only argument of that process.</summary>
    public const string Argument = "--probe-gpus";

    private const int ProcessesMax = 4096;

    private static readonly TimeSpan SampleWindow = TimeSpan.FromSeconds(5);

    /// <summary>Returns one reading as JSON. It can block forever.</summary>
    public static JsonNode ReadAsJson(TimeProvider time) =>
        JsonSerializer.SerializeToNode(Read(time), GpuReadingJson.Default.GpuReading)!;

    private static GpuReading Read(TimeProvider time)
    {
        if (!NativeLibrary.TryLoad(Nvml.Library, out _)) return Missing($"{Nvml.Library} is not installed");
        var result = Nvml.Init();
        if (result == Nvml.Result.DriverNotLoaded) return Missing("its kernel module is not loaded");
        if (result == Nvml.Result.VersionMismatch)
        {
            return Unusable("NVIDIA's libraries do not match the loaded kernel module, as after an update of the "
                + "driver; reboot the host");
        }

        if (result != Nvml.Result.Success) return Failed(result);
        try
        {
            result = Nvml.GetCount(out var count);
            if (result != Nvml.Result.Success) return Failed(result);
            var version = new byte[96];
            result = Nvml.GetDriverVersion(version, version.Length);
            if (result != Nvml.Result.Success) return Failed(result);
            if (count > 0 && !EnsureUnifiedMemory())
            {
                return Unusable($"CUDA needs {DriverFiles.UnifiedMemory}, which is missing; install nvidia-modprobe");
            }

            var library = File.ReadLines("/proc/self/maps").First(line => line.Contains("/libnvidia-ml.so"));
            var since = (time.GetUtcNow() - SampleWindow).ToUnixTimeMilliseconds() * 1000;
            return new([.. Enumerable.Range(0, count).Select(index => ReadGpu(index, since))])
            {
                Version = TextOf(version),
                LibraryDirectory = Path.GetDirectoryName(library[library.IndexOf('/')..])!,
            };
        }
        catch (EntryPointNotFoundException)
        {
            return Unusable("NVIDIA's driver is too old; install version 470 or later");
        }
        finally
        {
            _ = Nvml.Shutdown();
        }
    }

    private static GpuReading Unusable(string problem) => new([]) { Problem = problem };

    private static GpuReading Failed(Nvml.Result result) =>
        Unusable($"NVIDIA's driver fails with NVML error {(int)result}; see `nvidia-smi` and `dmesg` on the host");

    private static GpuReading Missing(string cause) =>
        Unusable($"the host has an NVIDIA GPU without its driver: {cause}; install the driver, and reboot") with
        {
            IsDriverMissing = true,
        };

    // After a boot, nothing has loaded that module, and a container cannot.
    private static bool EnsureUnifiedMemory()
    {
        if (!Path.Exists(DriverFiles.UnifiedMemory) && Launcher.Find("nvidia-modprobe") is { } program)
        {
            Launcher.Run(new ProcessStartInfo(program, ["-u", "-c=0"]));
        }

        return Path.Exists(DriverFiles.UnifiedMemory);
    }

    private static Gpu ReadGpu(int index, long sinceMicroseconds)
    {
        var gpu = new Gpu(index);
        var result = Nvml.GetHandle(index, out var device);

        // The driver reports a GPU that has fallen off the bus in either way.
        if (result == Nvml.Result.Unknown) result = Nvml.Result.GpuIsLost;
        if (result != Nvml.Result.Success) return WithError(gpu, result);
        var text = new byte[96];
        result = Nvml.GetUuid(device, text, text.Length);
        if (result != Nvml.Result.Success) return WithError(gpu, result);
        gpu = gpu with { Uuid = TextOf(text) };
        if (Nvml.GetName(device, text, text.Length) == Nvml.Result.Success) gpu = gpu with { Model = TextOf(text) };
        result = Nvml.GetMinor(device, out var minor);
        if (result != Nvml.Result.Success) return WithError(gpu, result);
        if (Nvml.GetMigMode(device, out var mig, out _) == Nvml.Result.Success && mig != 0)
        {
            return gpu with { Fault = "is in MIG mode; turn that off, or use NVIDIA's device plug-in" };
        }

        // A GPU that shares the host's memory does not support this call.
        result = Nvml.GetMemory(device, out var memory);
        if (result is not (Nvml.Result.Success or Nvml.Result.NotSupported)) return WithError(gpu, result);
        result = Nvml.GetUtilization(device, out var utilization);
        if (result is Nvml.Result.GpuIsLost or Nvml.Result.ResetRequired) return WithError(gpu, result);
        return WithRecovery(device, gpu with
        {
            Minor = minor,
            TotalBytes = memory.Total,
            UsedBytes = memory.Used,
            BusyPercent = result == Nvml.Result.Success ? utilization.Gpu : null,
            Processes = ReadProcesses(device, sinceMicroseconds),
        });
    }

    private static Gpu WithError(Gpu gpu, Nvml.Result result) => result switch
    {
        Nvml.Result.GpuIsLost => gpu with { Fault = Gpu.Lost, HasFailed = true },
        Nvml.Result.ResetRequired => NeedingReset(gpu) with { HasFailed = true },
        Nvml.Result.InsufficientPower => gpu with { Fault = "lacks power; check its cables", HasFailed = true },
        _ => gpu with { Fault = $"fails with NVML error {(int)result}; see `nvidia-smi` on the host" },
    };

    private static Gpu NeedingReset(Gpu gpu) =>
        gpu with { Fault = $"needs a reset; run `nvidia-smi --gpu-reset -i {gpu.Index}`, or reboot the host" };

    // Only states count, and no Xid events: a program can provoke many of those, and none says when it is over.
    private static Gpu WithRecovery(nint device, Gpu gpu)
    {
        const int Reset = 1, Reboot = 2, DrainPeers = 3, DrainAndReset = 4;
        var field = default(Nvml.Field) with { Id = Nvml.RecoveryActionField };
        var isKnown = Nvml.GetField(device, 1, ref field) == Nvml.Result.Success && field.Result == Nvml.Result.Success;
        var action = isKnown ? field.Value : 0;
        if (action == Reset) return NeedingReset(gpu) with { HasFailed = true };
        if (action == Reboot) return gpu with { Fault = "has failed; reboot the host", HasFailed = true };
        var rows = Nvml.GetRemappedRows(device, out _, out _, out var pending, out var failed);
        var hasRows = rows == Nvml.Result.Success;
        if (hasRows && failed != 0) return gpu with { Fault = "has defective memory; replace it", HasFailed = true };
        return action is DrainPeers or DrainAndReset || (hasRows && pending != 0) ? NeedingReset(gpu) : gpu;
    }

    private static List<GpuProcess> ReadProcesses(nint device, long sinceMicroseconds)
    {
        var processes = new Nvml.ProcessInfo[ProcessesMax];
        var count = processes.Length;
        if (Nvml.GetProcesses(device, ref count, processes) != Nvml.Result.Success || count == 0) return [];
        var samples = new Nvml.ProcessSample[ProcessesMax];
        var sampleCount = samples.Length;
        var result = Nvml.GetProcessSamples(device, samples, ref sampleCount, sinceMicroseconds);

        // NotFound means that no process was busy.
        var isSampled = result is Nvml.Result.Success or Nvml.Result.NotFound;
        var busy = samples.Take(result == Nvml.Result.Success ? sampleCount : 0)
            .ToLookup(one => one.Pid, one => one.Gpu);
        return
        [
            .. processes.Take(count).Select(process => new GpuProcess(process.Pid, Math.Max(0, process.UsedBytes),
                isSampled ? (int)busy[process.Pid].DefaultIfEmpty().Average() : null)),
        ];
    }

    private static string TextOf(byte[] text) => Encoding.UTF8.GetString(text).Split('\0')[0];
}
