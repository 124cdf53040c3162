using ControlPlane.Harness;

namespace ControlPlane.Conformance.Clients;

/// <summary>Tests kr8s, the client of Dask's operator. <c>KR8S_PYTHON</c> names a Python that has it.</summary>
public sealed class Kr8sTests(DevServer server) : IClassFixture<DevServer>
{
    private const string Script = """
        import socket, sys, threading
        import kr8s
        from kr8s.objects import Pod

        # The pod shares the host's network, so this is its port.
        listener = socket.create_server(("", 0))
        def echo():
            while True:
                peer, _ = listener.accept()
                while data := peer.recv(100):
                    peer.sendall(data)
        threading.Thread(target=echo, daemon=True).start()

        pod = Pod({
            "metadata": {"name": "idle", "annotations": {"controlplane.dev/runtime": "process"}},
            "spec": {"terminationGracePeriodSeconds": 0,
                     "containers": [{"name": "c", "image": "i", "command": ["sleep", "600"]}]},
        }, api=kr8s.api(kubeconfig=sys.argv[1]))
        pod.create()
        pod.wait("condition=Ready")
        with pod.portforward(listener.getsockname()[1], local_port="auto") as port:
            with socket.create_connection(("127.0.0.1", port)) as forwarded:
                forwarded.sendall(b"first")
                print(forwarded.recv(100).decode())
                print(pod.exec(["sh", "-c", "sleep 120; printf slept"]).stdout.decode())
                forwarded.sendall(b"second")
                print(forwarded.recv(100).decode())
        """;

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "kr8s")]
    public async Task An_exec_and_a_port_forward_are_idle_for_two_minutes()
    {
        var python = Environment.GetEnvironmentVariable("KR8S_PYTHON");
        Assert.SkipWhen(python is null, "KR8S_PYTHON is not set");
        await server.Process.WaitForLineAsync("export ");
        var result = await BinaryProcess.RunAsync(
            python, server.Scratch.DirectoryPath, null, ["-u", "-c", Script, server.KubeConfig]);
        Assert.True(result.ExitCode == 0, $"{result}");
        Assert.Equal("first\nslept\nsecond\n", result.Output);
    }
}
