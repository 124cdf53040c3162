#:package ControlPlane.Plugin@0
#:property PublishAot=false
#:property NuGetAudit=false

return await Plugin.RunAsync(args);

[Resource("example.dev/v1", "scalers", WritableBy = "edit")]
public sealed record Scaler : Custom<Scaler, ScalerSpec, ScalerStatus>;

public sealed record ScalerSpec(
    [Column, Description("The Deployment of the workers, in this namespace.")] string Deployment,
    [Description("The name of the queue.")] string Queue,
    [Range(1, 1_000_000)] int ItemsPerWorker = 10,
    [Range(1, 1_000)] int MaxWorkers = 10);

public sealed record ScalerStatus([Column] long? Length, [Column] int? Workers);

public sealed class Scalers : IReconciler<Scaler>
{
    private const int IntervalSeconds = 10;

    private static readonly HttpClient Http = new();

    // It can change how many pods a Deployment has, but not what they run.
    public static Interest Interest => Interest.For<Scaler>().Patches<Deployment>("scale");

    public Plan Reconcile(Scaler scaler, World world)
    {
        // A call is repeated only when its input changes, so the input has the number of the interval.
        var input = $"{scaler.Spec.Queue} {world.Now.ToUnixTimeSeconds() / IntervalSeconds}";
        var plan = new Plan()
            .Call("length", input, canceled => LengthOfAsync(scaler.Spec.Queue, canceled))
            .RequeueAfter(TimeSpan.FromSeconds(IntervalSeconds));
        if (world.CallResult("length", input) is not { } result) return plan;
        if (world.Get<Deployment>(scaler.Metadata.Namespace, scaler.Spec.Deployment) is not { } deployment)
        {
            return plan.Event(scaler, "Warning", "NoDeployment", $"Create the Deployment {scaler.Spec.Deployment}");
        }

        var length = long.Parse(result);
        var needed = Math.Ceiling((double)length / scaler.Spec.ItemsPerWorker);
        var workers = (int)Math.Clamp(needed, 0, scaler.Spec.MaxWorkers);
        if (deployment.Spec.Replicas != workers)
        {
            plan.Patch(deployment, new() { ["spec"] = new JsonObject { ["replicas"] = workers } }, "scale");
        }

        return plan.SetStatus(scaler, scaler with { Status = new(length, workers) });
    }

    // The administrator chooses the server, so that a team cannot send requests from the leader to other addresses:
    // controlplane plugin add scaler.cs --env QUEUE_URL=http://queues.example.com/length
    private static async Task<string> LengthOfAsync(string queue, CancellationToken canceled)
    {
        var url = $"{Environment.GetEnvironmentVariable("QUEUE_URL")}?queue={Uri.EscapeDataString(queue)}";
        return (await Http.GetStringAsync(url, canceled)).Trim();
    }
}
