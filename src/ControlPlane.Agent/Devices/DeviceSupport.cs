using System.Text.Json.Nodes;

namespace ControlPlane.Agent.Devices;

/// <summary>What a container runtime does for devices beyond variables, device nodes and bind mounts.</summary>
/// <param name="AppliesCdi">Whether it applies all edits of a CDI spec.</param>
/// <param name="HasVendorRuntime">Whether it starts containers with more than plain runc or crun.</param>
internal sealed record DeviceSupport(bool AppliesCdi, bool HasVendorRuntime)
{
    /// <summary>It runs no vendor's hooks: they would run as root on a tenant's image.</summary>
    public static readonly DeviceSupport BuiltIn = new(false, false);

    /// <param name="configuration">The JSON of containerd's CRI configuration.</param>
    /// <param name="handler">The runtime handler, or empty for the default.</param>
    public static DeviceSupport OfContainerd(string configuration, string handler)
    {
        var all = JsonNode.Parse(configuration);
        var name = handler.Length > 0 ? handler : all.Text("containerd", "defaultRuntimeName");
        var runtime = all.At("containerd", "runtimes", name);
        var isPlain = runtime.Text("runtimeType").StartsWith("io.containerd.runc.", StringComparison.Ordinal)
            && Path.GetFileName(runtime.Text("options", "BinaryName")) is "" or "runc" or "crun"
            && runtime.Text("baseRuntimeSpec").Length == 0;
        return new(all.Flag("enableCDI") ?? all.Count("cdiSpecDirs") > 0, !isPlain);
    }
}
