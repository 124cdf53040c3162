using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

public sealed class ServerLossTests
{
    private const string Endpoints = "/api/v1/namespaces/default/endpoints/kubernetes";

    [SlowFact]
    public async Task Old_and_new_pods_reach_the_api_without_the_server_that_their_agent_was_given()
    {
        await using var pool = new MachinePool { ServerCount = 3 };
        await pool.StartAsync("usual");
        using var cluster = new JsonCluster(pool.KubeConfig);

        // The first call must succeed, although the node's first pod precedes its Service rules.
        await StartAsync("own", hostNetwork: false);
        await StartAsync("host", hostNetwork: true);
        Assert.Equal("10.96.0.1 200", await ResultOfAsync("own", "first"));
        Assert.Equal("127.0.0.1 200", await ResultOfAsync("host", "first"));

        pool.Servers["s"].KillHard();
        await cluster.UntilAsync(Endpoints, now => now.Items("subsets").Sum(subset => subset.Count("addresses")) == 2);
        await File.WriteAllTextAsync(pool.Scratch["out/lost"], "");
        await StartAsync("new", hostNetwork: false);
        foreach (var pod in (string[])["own", "host", "new"]) Assert.Equal("done", await ResultOfAsync(pod, "again"));

        Task StartAsync(string name, bool hostNetwork) => cluster.CreateAsync("/api/v1/namespaces/default/pods", $$"""
            metadata: {name: {{name}} }
            spec:
              hostNetwork: {{(hostNetwork ? "true" : "false")}}
              volumes: [{name: out, hostPath: {path: {{pool.Scratch["out"]}}, type: DirectoryOrCreate} }]
              containers:
              - name: main
                image: tools
                volumeMounts: [{name: out, mountPath: /out}]
                command:
                - sh
                - -c
                - |
                  call() {
                    curl -s -m 30 -o /dev/null -w '%{http_code}' \
                      --cacert /var/run/secrets/kubernetes.io/serviceaccount/ca.crt \
                      https://$KUBERNETES_PORT_443_TCP_ADDR:$KUBERNETES_SERVICE_PORT/readyz
                  }
                  echo $KUBERNETES_SERVICE_HOST `call` >/out/{{name}}.first
                  until [ -e /out/lost ]; do sleep 0.1; done
                  until [ `for i in 1 2 3 4 5 6 7 8 9 10 11 12; do call; echo; done | grep -c 200` = 12 ]; do :; done
                  echo done >/out/{{name}}.again
                  exec sleep 1000
            """);

        async Task<string> ResultOfAsync(string pod, string step)
        {
            var path = pool.Scratch[$"out/{pod}.{step}"];
            return await Eventually.BecomesAsync(() => Task.FromResult(
                File.Exists(path) ? File.ReadAllText(path).Trim() : ""), text => text != "");
        }
    }

    [SlowFact]
    public async Task On_an_external_etcd_a_dead_server_leaves_the_endpoints_and_returns()
    {
        Assert.SkipWhen(EtcdServer.Binary is null, "etcd is not on the PATH");
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, 2, onEtcd: true);
        using var cluster = new JsonCluster(group.KubeConfig(0));
        await cluster.UntilAsync(Endpoints, now => now.Count("subsets") == 2);

        // A server that was only frozen does not run its startup again.
        group.Server(1).Pause();
        await cluster.UntilAsync(Endpoints, now => now.Count("subsets") == 1);
        group.Server(1).Resume();
        await cluster.UntilAsync(Endpoints, now => now.Items("subsets").Sum(subset => subset.Count("addresses")) == 2);
    }
}
