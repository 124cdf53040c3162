#:package ControlPlane.Plugin@0
#:property PublishAot=false
#:property NuGetAudit=false

return await Plugin.RunAsync(args);

[Resource("example.dev/v1", "renders")]
public sealed record Render : Custom<Render, RenderSpec, RenderStatus>;

public sealed record RenderSpec([Column, Range(1, 1000)] int Frames, string Scene = "intro");

public sealed record RenderStatus([Column] int Done);

// A framework: it receives offers of capacity, and decides itself which frame to render on which node.
public sealed class Renders : IReconciler<Render>
{
    private static readonly Dictionary<string, string> Size = new() { ["cpu"] = "250m", ["memory"] = "64Mi" };

    public static Interest Interest => Interest.For<Render>().WithOffers();

    public Plan Reconcile(Render render, World world)
    {
        // Finished pods are garbage collected eventually, which must not start the work again.
        if (render.Status?.Done >= render.Spec.Frames) return Finish(render, world);

        var pods = world.OwnedBy<Pod>(render).ToList();
        var done = pods.Count(pod => pod.Status.Phase == "Succeeded");
        var plan = new Plan()
            .RequestOffers(render, new() { Tasks = Math.Max(0, render.Spec.Frames - done), Resources = Size });

        // A frame always has the same pod name, so it cannot start twice. Deleting a failed pod retries its frame.
        var todo = Enumerable.Range(0, render.Spec.Frames).Select(frame => $"{render.Metadata.Name}-{frame}")
            .Except(pods.Select(pod => pod.Metadata.Name)).ToList();
        foreach (var failed in pods.Where(pod => pod.Status.Phase == "Failed")) plan.Delete(failed);

        // Prefer the nodes that already have the scene. Accepting an offer without pods declines it.
        foreach (var offer in world.OffersTo(render)
            .OrderByDescending(offer => offer.Spec.NodeLabels?.GetValueOrDefault("scene") == render.Spec.Scene))
        {
            plan.Accept(render, offer, todo.Take(offer.Count).Select(name => PodFor(render, name)));
            todo = [.. todo.Skip(offer.Count)];
        }

        return plan.SetStatus(render, render with { Status = new(done) });
    }

    private static Plan Finish(Render render, World world) => world.OffersTo(render).Aggregate(
        new Plan().RequestOffers(render, new() { Tasks = 0, Resources = Size }), (plan, offer) => plan.Decline(offer));

    private static Manifest PodFor(Render render, string name) => Manifest.Of<Pod>($$"""
        metadata:
          name: {{name}}
          annotations:
            controlplane.dev/runtime: process # the host's echo; without this line, the image's
        spec:
          restartPolicy: Never
          containers:
          - name: render
            image: busybox
            command: [echo, rendered, "{{name}}", of, "{{render.Spec.Scene}}"]
            resources:
              requests:
                cpu: {{Size["cpu"]}}
                memory: {{Size["memory"]}}
        """);
}
