using System.Text.Json.Nodes;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Agent.Devices;

/// <summary>Reads the specs of the Container Device Interface.</summary>
internal static class CdiSpecs
{
    private const long FileBytesMax = 4 << 20;

    /// <summary>In order of precedence.</summary>
    public static readonly string[] Directories = ["/var/run/cdi", "/etc/cdi"];

    /// <summary>Adds the variables, device nodes and bind mounts of the CDI devices that a grant names.</summary>
    /// <returns>The fields that were not applied.</returns>
    /// <exception cref="DevicePendingException">No spec defines one of the devices.</exception>
    public static List<string> Resolve(DeviceGrant grant, string[] directories)
    {
        var names = NamesIn(grant);
        if (names.Count == 0) return [];
        List<string> errors = [], ignored = [];
        var defined = (
            from directory in directories.Where(Directory.Exists)
            from file in Directory.GetFiles(directory).Order(StringComparer.Ordinal)
            let spec = Read(file, errors)
            from device in spec.Items("devices")
            select new[] { spec, device }).ToLookup(pair => $"{pair[0].Text("kind")}={pair[1].At("name")}");
        var owners = names.SelectMany(name => defined[name].FirstOrDefault() ?? throw new DevicePendingException(
            string.Join("; ", errors.Prepend($"no CDI spec in {string.Join(" or ", directories)} defines {name}"))));
        foreach (var owner in owners.Distinct()) Apply(owner.Object("containerEdits") ?? [], grant, ignored);
        return [.. ignored.Distinct()];
    }

    /// <summary>Returns the CDI devices that a grant names, in its field or in annotations.</summary>
    public static List<string> NamesIn(DeviceGrant grant) =>
    [
        .. grant.CdiDevices.Select(device => device.Name).Union(grant.Annotations
            .Where(pair => pair.Key.StartsWith("cdi.k8s.io/", StringComparison.Ordinal))
            .SelectMany(pair => pair.Value.Split(','))),
    ];

    // One vendor's invalid file must not affect the devices of another.
    private static JsonNode? Read(string file, List<string> errors)
    {
        try
        {
            if (Path.GetExtension(file) is not (".json" or ".yaml"))
            {
                throw new IOException($"{file} is ignored, because its name does not end in .json or .yaml");
            }

            if (new FileInfo(file).Length > FileBytesMax) throw new IOException($"{file} is larger than 4 MiB");
            return YamlDocuments.Read(File.ReadAllText(file), file) is [var first, ..] ? first.Root
                : throw new IOException($"{file} is empty");
        }
        catch (Exception invalid) when (invalid is ManifestException or IOException or UnauthorizedAccessException)
        {
            errors.Add(invalid.Message);
            return null;
        }
    }

    private static void Apply(JsonObject edits, DeviceGrant grant, List<string> ignored)
    {
        ignored.AddRange(edits.Where(pair => pair.Value is not (null or JsonArray { Count: 0 }))
            .Select(pair => pair.Key).Except(["env", "deviceNodes", "mounts"]));
        foreach (var variable in edits.Texts("env"))
        {
            if (variable.Split('=', 2) is [{ Length: > 0 } name, var value]) grant.Variables[name] = value;
        }

        grant.Nodes.AddRange(edits.Items("deviceNodes").Select(node => new DeviceNode
        {
            Source = node.TextOrNull("hostPath") ?? node.Text("path"),
            Target = node.Text("path"),
            Permissions = node.TextOrNull("permissions") ?? "rwm",
        }));
        var mounts = edits.Items("mounts").ToLookup(mount => mount.Text("type") is "" or "bind" or "none");
        ignored.AddRange(mounts[false].Select(mount => $"mounts of type {mount.Text("type")}"));
        grant.Mounts.AddRange(mounts[true].Select(mount => new DeviceMount
        {
            Source = mount.Text("hostPath"),
            Target = mount.Text("containerPath"),
            ReadOnly = mount.Texts("options").Contains("ro"),
        }));
    }
}
