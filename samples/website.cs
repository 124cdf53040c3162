#:package ControlPlane.Plugin@0
#:property PublishAot=false
#:property NuGetAudit=false

return await Plugin.RunAsync(args);

[Resource("example.dev/v1", "websites")]
public sealed record Website : Custom<Website, WebsiteSpec, WebsiteStatus>;

public sealed record WebsiteSpec([Description("The text of the page.")] string Html, [Column] int Port = 8090);

// Helm, Flux and Argo CD wait for the generation, and for the condition Ready.
public sealed record WebsiteStatus([Column] bool? Ready, Condition[] Conditions, long ObservedGeneration = -1);

public sealed record Condition(string Type, string Status);

public sealed class Websites : IReconciler<Website>
{
    public static Interest Interest =>
        Interest.For<Website>().Owns<ConfigMap>().Owns<Deployment>().Owns<Service>();

    // Called after each change to a website or to an object that it owns. Returns the desired state.
    public Plan Reconcile(Website site, World world)
    {
        var html = $"<h1>{site.Spec.Html}</h1>";
        var page = new ConfigMap { Data = new Dictionary<string, string> { ["index.html"] = html } };
        var server = Manifest.Of<Deployment>($$"""
            spec:
              strategy:
                type: Recreate
              selector:
                matchLabels:
                  website: {{site.Metadata.Name}}
              template:
                metadata:
                  labels:
                    website: {{site.Metadata.Name}}
                  annotations:
                    page: {{html}} # another page, another pod
                    controlplane.dev/runtime: process # the machine's python3; without this line, the image's
                spec:
                  hostNetwork: true
                  terminationGracePeriodSeconds: 1
                  containers:
                  - name: web
                    image: python:3-alpine
                    command: [python3, -m, http.server, --directory, /srv/page, "{{site.Spec.Port}}"]
                    ports:
                    - containerPort: {{site.Spec.Port}}
                    volumeMounts:
                    - name: page
                      mountPath: /srv/page
                  volumes:
                  - name: page
                    configMap:
                      name: {{site.Metadata.Name}}
            """);
        var address = Manifest.Of<Service>($$"""
            spec:
              selector:
                website: {{site.Metadata.Name}}
              ports:
              - port: 80
                targetPort: {{site.Spec.Port}}
            """);
        var isReady = world.OwnedBy<Deployment>(site).Any(server => server.Status.ReadyReplicas > 0);
        var ready = new Condition("Ready", isReady ? "True" : "False");
        var status = new WebsiteStatus(isReady, [ready], site.Metadata.Generation);
        return new Plan().Own(site, page, server, address).SetStatus(site, site with { Status = status });
    }
}
