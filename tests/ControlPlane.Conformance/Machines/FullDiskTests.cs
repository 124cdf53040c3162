using ControlPlane.Conformance.Deploy;

namespace ControlPlane.Conformance.Machines;

public sealed class FullDiskTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/recovery.md")
{
    // It takes every block that becomes free.
    private const string Filler = """
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: {name: scratch}
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
        ---
        apiVersion: batch/v1
        kind: Job
        metadata: {name: export}
        spec:
          template:
            spec:
              restartPolicy: Never
              terminationGracePeriodSeconds: 1
              volumes: [{name: data, persistentVolumeClaim: {claimName: scratch}}]
              containers:
              - name: main
                image: controlplane.internal/default/tools:1
                command: [sh, -c, 'while sleep 0.1; do [ -e /data/dump ] && cat /dev/zero >> /data/dump; done 2>&-']
                volumeMounts: [{name: data, mountPath: /data}]
        """;

    [SlowFact]
    public async Task An_only_server_restarts_on_a_disk_that_a_pod_has_filled_and_the_guide_frees_it()
    {
        await Hosts.StartAsync(1);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, kubeconfig: "", Hosts.Scratch);
        BusyBoxImage.Build().Save(Hosts.Scratch["base.tar"], "tools:1");
        await File.WriteAllTextAsync(Hosts.Scratch["filler.yaml"], Filler, TestContext.Current.CancellationToken);
        await Hosts.OkAsync(1, $"ln -s {kubectl.BinaryPath} /run/bin/kubectl; controlplane setup");
        await RunAsync($"""
            controlplane image push {Hosts.Scratch["base.tar"]} --name tools:1
            kubectl apply -f {Hosts.Scratch["filler.yaml"]}
            """);
        await UntilAsync(1, $"{Admin}kubectl get pods", "Running");
        await RunAsync("""
            mount -o remount,size=$(($(df -m --output=used /var/lib | tail -1) + 600))m /var/lib
            kubectl exec job/export -- sh -c ': > /data/dump'
            """);
        await UntilAsync(1, "df --output=avail /var/lib", @"\s0\n");
        await FillLogAsync();

        await RunAsync("systemctl restart controlplane-server.service; systemctl restart controlplane-agent.service");
        await UntilAsync(1, $"{Admin}kubectl create configmap acknowledged", "created|already exists");
        await FillLogAsync();

        await RunAsync(BlocksOf("The disk of an only server is full", 1)[0]);
        await UntilAsync(1, "df -m --output=avail /var/lib", @"\d{3}");
        await RunAsync("""
            kubectl get configmap acknowledged
            for i in 1 2 3 4 5; do kubectl create -f large.yaml; done
            kubectl create job later --image controlplane.internal/default/tools:1 -- sh -c :
            """);
        await UntilAsync(1, $"{Admin}kubectl get job later", "1/1");
        Assert.Equal("4\n", await RunAsync("ls /var/lib/controlplane/server/store | grep -c reserve"));
    }

    // The log has allocated space, which writes must use up.
    private Task<string> FillLogAsync() => UntilAsync(1, Admin + """
        printf 'apiVersion: v1\nkind: ConfigMap\nmetadata: {generateName: a}\ndata: {a: a%01000000d}' 0 > large.yaml
        while kubectl create -f large.yaml --validate=false --request-timeout 3s; do :; done
        controlplane member list
        """, "disk full");
}
