using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Hosts from <c>setup</c> with an app, its database, a volume and backups, for a page's commands.</summary>
public abstract class ShopHosts(ITestOutputHelper output, string manualPage) : RentedHosts(output)
{
    protected const string Sql = "controlplane app db shell -a shop postgres -- -Atc";
    protected const string InWorker = "kubectl exec deployment/shop-worker -- sh -c";

    /// <summary>The server on which the administrator works.</summary>
    protected int AdminHost { get; set; } = 1;

    protected string Backups => Hosts.Scratch["backups"];

    /// <summary>Returns the commands under a heading. The count fails the test if a block is added.</summary>
    protected string[] BlocksOf(string heading, int count)
    {
        var section = Repository.Read(manualPage).Split($"# {heading}\n")[1].Split("\n## ")[0];
        string[] blocks = [.. Regex.Matches(section, "(?s)```sh\n(.*?)\n```").Select(one => one.Groups[1].Value)];
        Assert.Equal(count, blocks.Length);
        return blocks;
    }

    /// <summary>Starts the servers and a spare host. The whole app runs on the last server.</summary>
    /// <param name="binary">What the hosts have as <c>controlplane</c>, or null for this build.</param>
    protected async Task StartAsync(int serverCount, string? binary = null)
    {
        await Hosts.StartAsync(serverCount + 1);
        var (postgres, _) = DatabaseImages.AddTo(Hub);
        await ServeImagesAsync(serverCount + 1);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, kubeconfig: "", Hosts.Scratch);
        for (var host = 1; host <= 2; host++) await Hosts.OkAsync(host, $"ln -s {kubectl.BinaryPath} /run/bin/kubectl");
        for (var host = 1; binary is not null && host <= serverCount; host++) await UseBinaryAsync(host, binary);
        await Hosts.OkAsync(1, "controlplane setup");
        for (var host = 2; host <= serverCount; host++) await JoinAsync(host, "10.0.0.1", isServer: true);
        await RunAsync($$"""
            mkdir shop {{Backups}}
            controlplane backup setup {{Backups}} --recipient $(controlplane backup keygen backup.key)
            cat > shop/Procfile <<'END'
            web: echo ${PAGE:-good} > index.html; exec busybox httpd -f -p $PORT
            worker: sleep 100000
            END
            cat > shop/Appfile.yaml <<END
            databases: {postgres: {version: {{postgres}} } }
            processes: {worker: {volumes: {uploads: {path: /uploads} } } }
            END
            kubectl cordon -l kubernetes.io/hostname; kubectl uncordon host-{{serverCount}}
            env $(cat /etc/default/controlplane-agent) controlplane deploy shop --from busybox --host shop.test
            kubectl uncordon -l kubernetes.io/hostname
            {{InWorker}} 'echo sunset > /uploads/photo'
            controlplane volume backup shop.volume-uploads
            controlplane app db backup -a shop postgres
            {{Sql}} 'create table orders as select 42 as id'
            """);
    }

    /// <summary>Puts a binary on the PATH, as a script that also works when it is copied.</summary>
    protected Task<string> UseBinaryAsync(int host, string binary) => Hosts.OkAsync(host, $"""
        printf '#!/bin/sh\nexec "%s" "$@"\n' '{binary}' > wrapper; chmod +x wrapper; mv wrapper /run/bin/controlplane
        """);

    protected async Task AssertDataAsync()
    {
        await UntilAsync(AdminHost, $"{Admin}{Sql} 'table orders'", "^42\n$");
        await UntilAsync(AdminHost, $"{Admin}{InWorker} 'cat /uploads/photo'", "(?m)^sunset$");
    }

    protected Task<string> UntilServingAsync(string page) =>
        UntilAsync(AdminHost, $"curl -sm 3 -H 'Host: shop.test' 10.0.0.{AdminHost}", $"^{page}\n$");

    protected async Task<string> RunAsync(string script)
    {
        var printed = await Hosts.OkAsync(AdminHost, Admin + script);
        TestContext.Current.TestOutputHelper!.WriteLine($"$ {script}\n{printed}");
        return printed;
    }
}
