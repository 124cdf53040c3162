#:package ControlPlane.Plugin@0.7.0-dev
#:property PublishAot=false
#:property NuGetAudit=false

return await Plugin.RunAsync(args);

// A plug-in that defaults and validates its kind, and copies facts about its process into a ConfigMap.
[Resource("test.dev/v1", "gates")]
public sealed record Gate : Custom<Gate, GateSpec, GateStatus>;

public sealed record GateSpec(int Width, string? Color = null, string? Directory = null, bool Undeclared = false);

public sealed record GateStatus(bool Ready);

public sealed class Gates : IReconciler<Gate>, IAdmissionDefaulter<Gate>, IAdmissionValidator<Gate>
{
    public static Interest Interest => Interest.For<Gate>().Owns<ConfigMap>();

    public Gate Default(Gate gate) => gate with
    {
        Spec = gate.Spec with { Color = gate.Spec.Color ?? Environment.GetEnvironmentVariable("COLOR") ?? "gray" },
    };

    public IEnumerable<string> Validate(Gate gate, Gate? old)
    {
        if (gate.Spec.Width < old?.Spec.Width) yield return "spec.width: must not shrink";
    }

    public Plan Reconcile(Gate gate, World world)
    {
        Console.WriteLine($"reconciling {gate.Metadata.Name}");
        if (gate.Spec.Undeclared)
        {
            return new Plan().Create(Secret.Resource, new JsonObject
            {
                ["apiVersion"] = "v1",
                ["kind"] = "Secret",
                ["metadata"] = new JsonObject { ["name"] = "undeclared", ["namespace"] = "default" },
            });
        }

        var status = File.ReadLines("/proc/self/status").Select(line => line.Split(':', 2))
            .ToDictionary(parts => parts[0], parts => parts[1].Trim());
        var facts = new Dictionary<string, string>
        {
            ["pid"] = $"{Environment.ProcessId}",
            ["uid"] = status["Uid"].Split('\t')[0],
            ["groups"] = status["Groups"],
            ["capabilities"] = status["CapPrm"],
            ["seesDirectory"] = $"{Directory.Exists(gate.Spec.Directory)}",
        };
        return new Plan().Own(gate, new ConfigMap { Data = facts }).SetStatus(gate, gate with { Status = new(true) });
    }
}
