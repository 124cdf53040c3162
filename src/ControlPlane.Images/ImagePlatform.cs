using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace ControlPlane.Images;

/// <summary>The platform that an image is built for, or that a host offers.</summary>
/// <param name="Variant">For amd64 the microarchitecture level, <c>v1</c> to <c>v4</c>.</param>
internal sealed record ImagePlatform(string? Os, string? Architecture, string? Variant = null)
{
    public static ImagePlatform OfHost { get; } =
        RuntimeInformation.OSArchitecture == System.Runtime.InteropServices.Architecture.X64
            ? new("linux", "amd64", Amd64Level())
            : new("linux", RuntimeInformation.OSArchitecture.ToString().ToLowerInvariant());

    /// <summary>
    /// Ranks an image of this platform for a host; lower is better. As in containerd, the baseline variant wins, so
    /// that all nodes run the same code. Returns null if the host cannot run it.
    /// </summary>
    public int? RankOn(ImagePlatform host)
    {
        var architecture = Architecture?.ToLowerInvariant() switch
        {
            "x86_64" or "x86-64" => "amd64",
            "aarch64" => "arm64",
            var other => other,
        };
        if (Os?.ToLowerInvariant() is not ("linux" or "" or null) || architecture != host.Architecture) return null;
        return (architecture, Variant) switch
        {
            (_, null or "") or ("amd64", "v1") or ("arm64", "v8" or "8" or "v8.0") => 0,
            ("amd64", ['v', >= '2' and <= '4' and var level]) when string.CompareOrdinal(Variant, host.Variant) <= 0 =>
                level - '1',
            _ => null,
        };
    }

    public override string ToString() => $"{Os}/{Architecture}{(string.IsNullOrEmpty(Variant) ? "" : $"/{Variant}")}";

    private static string Amd64Level()
    {
        if (HasAvx512()) return "v4";
        if (Avx2.IsSupported && Bmi2.IsSupported && Fma.IsSupported) return "v3";
        return Sse42.IsSupported ? "v2" : "v1";
    }

    // The F and BW bits. Avx512F.IsSupported is false in the native binary, which is compiled for v3.
    private static bool HasAvx512() => Avx2.IsSupported && (~X86Base.CpuId(7, 0).Ebx & ((1 << 16) | (1 << 30))) == 0;
}
