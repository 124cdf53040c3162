#:package ControlPlane.Plugin@0.2.0
#:property PublishAot=false
#:property NuGetAudit=false

return await Plugin.RunAsync(args);

// Each object selects a way to stop the whole process.
[Resource("test.dev/v1", "faults")]
public sealed record Fault : Custom<Fault, FaultSpec, FaultStatus>;

public sealed record FaultSpec(string Action);

public sealed record FaultStatus(bool Done);

public sealed class Faults : IReconciler<Fault>
{
    public static Interest Interest => Interest.For<Fault>();

    public Plan Reconcile(Fault fault, World world)
    {
        if (fault.Spec.Action == "overflow") Depth(0);
        if (fault.Spec.Action == "exit") Exit();
        if (fault.Spec.Action == "hang") new ManualResetEventSlim().Wait();
        return fault.Spec.Action == "exit-in-call"
            ? new Plan().Call("exit", "", _ => Task.FromResult(Exit()))
            : new Plan().SetStatus(fault, fault with { Status = new(true) });
    }

    private static int Depth(int depth) => Depth(depth + 1) + 1;

    private static string Exit()
    {
        Environment.Exit(3);
        return "";
    }
}
