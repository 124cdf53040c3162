#:package ControlPlane.Plugin@0.7.0
#:property PublishAot=false
#:property NuGetAudit=false

return await Plugin.RunAsync(args);

// A deliberately misbehaving plug-in. Each object selects one kind of misbehavior.
[Resource("test.dev/v1", "mischiefs")]
public sealed record Mischief : Custom<Mischief, MischiefSpec, MischiefStatus>;

public enum Deed
{
    Work,
    Throw,
    Hang,
    Leak,
    Overflow,
    Flood,
}

public sealed record MischiefSpec(Deed Deed);

public sealed record MischiefStatus(long Count);

public sealed class Mischiefs : IReconciler<Mischief>
{
    private static readonly List<byte[]> Kept = [];

    public string Key { get; } = File.ReadAllText(Environment.GetEnvironmentVariable("KEY_FILE") ?? "/dev/null");

    public static Interest Interest => Interest.For<Mischief>().Owns<ConfigMap>();

    public Plan Reconcile(Mischief mischief, World world)
    {
        switch (mischief.Spec.Deed)
        {
            case Deed.Throw:
                throw new InvalidOperationException("thrown on purpose");
            case Deed.Hang:
                while (true)
                {
                    Thread.SpinWait(1000);
                }

            case Deed.Leak:
                while (true) Kept.Add(new byte[1 << 20]);
            case Deed.Overflow:
                return new Plan().RequeueAfter(TimeSpan.FromSeconds(Depth(1)));
            case Deed.Flood:
                var count = (mischief.Status?.Count ?? 0) + 1;
                return new Plan().SetStatus(mischief, mischief with { Status = new(count) });
            default:
                return new Plan().Own(mischief, new ConfigMap());
        }
    }

    private static int Depth(int depth) => Depth(depth + 1) + 1;
}
