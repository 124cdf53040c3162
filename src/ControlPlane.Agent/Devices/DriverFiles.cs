using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Devices;

/// <summary>Finds the host's files of NVIDIA's driver, and places them in a container (ADR 281).</summary>
internal static class DriverFiles
{
    public const string UnifiedMemory = "/dev/nvidia-uvm";

    private const string Control = "/dev/nvidiactl";
    private const string PciDevices = "/sys/bus/pci/devices";

    // What CUDA itself loads. Graphics and video have further libraries.
    private static readonly string[] ComputeLibraries =
        ["libcuda.", "libnvidia-ml.", "libnvidia-ptxjitcompiler.", "libnvidia-nvvm", "libnvidia-gpucomp."];

    private static readonly string Triplet =
        RuntimeInformation.OSArchitecture == Architecture.Arm64 ? "aarch64-linux-gnu" : "x86_64-linux-gnu";

    // Where glibc's loader looks by default, in Debian's layouts and in Red Hat's.
    private static readonly string[] SystemDirectories = [$"/usr/lib/{Triplet}", $"/lib/{Triplet}", "/usr/lib64"];

    /// <summary>Returns whether this host has an NVIDIA GPU, with or without its driver.</summary>
    public static bool HostHasGpu() => Path.Exists(Control) || Directory.Exists("/proc/driver/nvidia/gpus")
        || (Directory.Exists(PciDevices) && Directory.EnumerateDirectories(PciDevices).Any(IsGpu));

    /// <summary>Returns the mounts for a container's GPUs.</summary>
    /// <param name="hasHostDevices">Whether it has the host's <c>/dev</c>.</param>
    /// <exception cref="DevicePendingException">A part of the driver is missing.</exception>
    public static List<BindMount> MountsFor(GpuReading driver, IEnumerable<Gpu> gpus, bool hasHostDevices)
    {
        List<string> nodes = [Control, UnifiedMemory, .. gpus.Select(gpu => $"/dev/nvidia{gpu.Minor}")];
        if (nodes.Find(node => !Path.Exists(node)) is { } missing)
        {
            throw new DevicePendingException($"the node lacks {missing}; run `sudo nvidia-smi` there to create it");
        }

        if (Path.Exists($"{UnifiedMemory}-tools")) nodes.Add($"{UnifiedMemory}-tools");
        List<BindMount> mounts = hasHostDevices ? [] : [.. nodes.Select(node => new BindMount(node, node, false))];
        var root = RootOf(hasHostDevices);
        foreach (var (name, file) in LibrariesOf(driver))
        {
            mounts.Add(new(file, $"{root}/lib64/{name}", IsReadOnly: true));

            // For programs that replace LD_LIBRARY_PATH, or run without the container's variables.
            if (!ComputeLibraries.Any(prefix => name.StartsWith(prefix, StringComparison.Ordinal))) continue;
            mounts.AddRange(SystemDirectories.Select(directory => Optional(file, $"{directory}/{name}")));
        }

        if (Launcher.Find("nvidia-smi") is not { } program) return mounts;
        var real = MountTable.RealPath(program);
        mounts.Add(new(real, $"{root}/bin/nvidia-smi", IsReadOnly: true));
        mounts.Add(Optional(real, "/usr/bin/nvidia-smi"));
        return mounts;
    }

    /// <summary>Appends the directories of <see cref="MountsFor"/> to the search paths.</summary>
    public static void AddSearchPaths(Dictionary<string, string> environment, bool hasHostDevices)
    {
        Append("LD_LIBRARY_PATH", $"{RootOf(hasHostDevices)}/lib64");
        Append("PATH", $"{RootOf(hasHostDevices)}/bin");

        void Append(string name, string directory) =>
            environment[name] = environment.GetValueOrDefault(name) is [_, ..] own ? $"{own}:{directory}" : directory;
    }

    // An image has no files in a container's own /dev. In the host's, the mount points would remain.
    private static string RootOf(bool hasHostDevices) => hasHostDevices ? "/usr/local/nvidia" : "/dev/gpu-driver";

    private static BindMount Optional(string file, string target) =>
        new(file, target, IsReadOnly: true) { IsOptional = true };

    /// <summary>Returns the files by the names under which programs load them.</summary>
    private static SortedDictionary<string, string> LibrariesOf(GpuReading driver)
    {
        var files =
            from directory in SystemDirectories.Prepend(driver.LibraryDirectory).Where(Directory.Exists)
            from pattern in (string[])[$"lib*.so.{driver.Version}", "libnvidia-nvvm70.so.*"]
            from file in Directory.EnumerateFiles(directory, pattern)
            where new FileInfo(file).LinkTarget is null
            select file;
        var byName = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (var file in files) byName.TryAdd(ElfFile.SonameOf(file) ?? Path.GetFileName(file), file);

        // Compilers such as Triton link against the name without a version.
        byName["libcuda.so"] = byName.GetValueOrDefault("libcuda.so.1") ?? throw new DevicePendingException(
            $"the node lacks libcuda.so.{driver.Version}; install the CUDA library of its driver, such as libcuda1");
        return byName;
    }

    // A display controller that is not set aside for a virtual machine.
    private static bool IsGpu(string device)
    {
        try
        {
            return File.ReadAllText($"{device}/vendor").Trim() == "0x10de"
                && File.ReadAllText($"{device}/class").StartsWith("0x03", StringComparison.Ordinal)
                && Path.GetFileName(new FileInfo($"{device}/driver").LinkTarget) != "vfio-pci";
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
