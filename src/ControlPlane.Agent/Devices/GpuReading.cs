using System.Text.Json.Serialization;

namespace ControlPlane.Agent.Devices;

/// <summary>What NVIDIA's driver reported at one time.</summary>
internal sealed record GpuReading(IReadOnlyList<Gpu> Gpus)
{
    /// <summary>Why no pod can start on any GPU, with the remedy. The GPUs are then the last known ones.</summary>
    public string? Problem { get; init; }

    public bool IsDriverMissing { get; init; }

    /// <summary>The version of the driver.</summary>
    public string Version { get; init; } = "";

    /// <summary>The host's directory that has NVML, without symlinks.</summary>
    public string LibraryDirectory { get; init; } = "";

    /// <summary>The GPUs that new pods may get.</summary>
    [JsonIgnore]
    public IEnumerable<Gpu> Available => Problem is null ? Gpus.Where(gpu => gpu.Fault is null) : [];

    /// <summary>Returns the problem, or a sentence for each withdrawn GPU. Empty if all are available.</summary>
    public string Describe() => Problem
        ?? string.Join("; ", Gpus.Where(gpu => gpu.Fault is not null).Select(gpu => $"{gpu.Name} {gpu.Fault}"));

    /// <exception cref="DevicePendingException">The driver has a problem.</exception>
    public void RequireDriver()
    {
        if (Problem is not null) throw new DevicePendingException($"its GPUs are unavailable: {Problem}");
    }

    public Gpu? Find(string uuid) => Gpus.FirstOrDefault(gpu => gpu.Uuid == uuid);

    /// <summary>Adds what the driver no longer reports: it cannot identify a lost GPU, or omits it.</summary>
    public GpuReading After(GpuReading? earlier)
    {
        if (earlier is null) return this;
        if (Problem is not null) return this with { Gpus = earlier.Gpus };
        var missing = earlier.Gpus.Where(gpu => gpu.Uuid.Length > 0 && Find(gpu.Uuid) is null).ToList();
        var gpus = Gpus.Select(gpu => gpu.Uuid.Length == 0 && missing.Find(old => old.Index == gpu.Index) is { } known
            ? gpu with { Uuid = known.Uuid, Model = known.Model, TotalBytes = known.TotalBytes } : gpu).ToList();
        var gone = missing.Where(old => !gpus.Exists(gpu => gpu.Uuid == old.Uuid))
            .Select(old => old with { Fault = Gpu.Lost, HasFailed = true, Processes = [] });
        return this with { Gpus = [.. gpus, .. gone] };
    }
}

/// <param name="Index">NVML's index, which <c>nvidia-smi</c> shows. It can change when another GPU is lost.</param>
internal sealed record Gpu(int Index)
{
    public const string Lost = "is lost; look for an Xid in `dmesg`, and reboot the host";

    /// <summary>Empty if the driver cannot identify the GPU.</summary>
    public string Uuid { get; init; } = "";

    public string Model { get; init; } = "";

    /// <summary>The N of <c>/dev/nvidiaN</c>, or null if the GPU cannot be used at all.</summary>
    public int? Minor { get; init; }

    public long TotalBytes { get; init; }

    public long UsedBytes { get; init; }

    /// <summary>The part of the last moment in which kernels ran, or null if the GPU does not measure it.</summary>
    public int? BusyPercent { get; init; }

    /// <summary>The processes with a CUDA context.</summary>
    public IReadOnlyList<GpuProcess> Processes { get; init; } = [];

    /// <summary>Why it gets no new pod, with the remedy, worded to follow <see cref="Name"/>. Otherwise null.</summary>
    public string? Fault { get; init; }

    /// <summary>Whether the fault also ends the work that is running on it.</summary>
    public bool HasFailed { get; init; }

    [JsonIgnore]
    public string Name => Uuid.Length > 0 ? $"GPU {Index} ({Uuid})" : $"GPU {Index}";
}

/// <param name="BusyPercent">Null if the GPU does not measure it by process.</param>
internal sealed record GpuProcess(int Pid, long UsedBytes, int? BusyPercent)
{
    /// <summary>The UID of its pod, or null for any other process of the host.</summary>
    public string? PodUid { get; init; }

    /// <summary>Whether it has exited, although the driver has not released its context yet.</summary>
    public bool IsGone { get; init; }
}

[JsonSerializable(typeof(GpuReading))]
internal sealed partial class GpuReadingJson : JsonSerializerContext;
