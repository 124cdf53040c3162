using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Devices;

/// <summary>The calls of NVIDIA's management library. Any of them can hang, so only the probe makes them.</summary>
internal static partial class Nvml
{
    public const string Library = "libnvidia-ml.so.1";

    /// <summary>The ID of the field with the action that a GPU needs to recover. From driver 560 on.</summary>
    public const uint RecoveryActionField = 230;

    public enum Result
    {
        Success = 0,
        NotSupported = 3,
        NotFound = 6,
        InsufficientSize = 7,
        InsufficientPower = 8,
        DriverNotLoaded = 9,
        GpuIsLost = 15,
        ResetRequired = 16,
        VersionMismatch = 18,
        Unknown = 999,
    }

    [LibraryImport(Library, EntryPoint = "nvmlInit_v2")]
    public static partial Result Init();

    [LibraryImport(Library, EntryPoint = "nvmlShutdown")]
    public static partial Result Shutdown();

    [LibraryImport(Library, EntryPoint = "nvmlSystemGetDriverVersion")]
    public static partial Result GetDriverVersion([Out] byte[] text, int length);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetCount_v2")]
    public static partial Result GetCount(out int count);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetHandleByIndex_v2")]
    public static partial Result GetHandle(int index, out nint device);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetUUID")]
    public static partial Result GetUuid(nint device, [Out] byte[] text, int length);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetName")]
    public static partial Result GetName(nint device, [Out] byte[] text, int length);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetMinorNumber")]
    public static partial Result GetMinor(nint device, out int minor);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetMemoryInfo")]
    public static partial Result GetMemory(nint device, out Memory memory);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetUtilizationRates")]
    public static partial Result GetUtilization(nint device, out Utilization utilization);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetMigMode")]
    public static partial Result GetMigMode(nint device, out int current, out int pending);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetRemappedRows")]
    public static partial Result GetRemappedRows(
        nint device, out int correctable, out int uncorrectable, out int isPending, out int hasFailed);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetFieldValues")]
    public static partial Result GetField(nint device, int count, ref Field field);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetComputeRunningProcesses_v2")]
    public static partial Result GetProcesses(nint device, ref int count, [Out] ProcessInfo[] processes);

    [LibraryImport(Library, EntryPoint = "nvmlDeviceGetProcessUtilization")]
    public static partial Result GetProcessSamples(
        nint device, [Out] ProcessSample[] samples, ref int count, long sinceMicroseconds);

    [StructLayout(LayoutKind.Sequential)]
    public readonly record struct Memory(long Total, long Free, long Used);

    [StructLayout(LayoutKind.Sequential)]
    public readonly record struct Utilization(int Gpu, int MemoryBus);

    /// <param name="UsedBytes">-1 if it is not available.</param>
    [StructLayout(LayoutKind.Sequential)]
    public readonly record struct ProcessInfo(int Pid, long UsedBytes, int GpuInstance, int ComputeInstance);

    [StructLayout(LayoutKind.Sequential)]
    public readonly record struct ProcessSample(int Pid, long Time, int Gpu, int MemoryBus, int Encoder, int Decoder);

    /// <param name="Value">The first half of a union of eight bytes.</param>
    [StructLayout(LayoutKind.Sequential)]
    public readonly record struct Field(
        uint Id, uint Scope, long Time, long Latency, int Type, Result Result, int Value, int Rest);
}
