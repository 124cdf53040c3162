using System.Net;
using System.Text;
using BenchmarkDotNet.Attributes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Replica;

namespace ControlPlane.Benchmarks.Objects;

/// <summary>
/// Benchmarks the API server's request pipeline without HTTP, on an in-memory store. The objects are typical Job pods.
/// </summary>
[MemoryDiagnoser]
public class ObjectBenchmarks
{
    private const int OperationCount = 500;

    private static readonly byte[] Patch = """
        {"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}
        """u8.ToArray();

    private static readonly byte[] PatchBack = """{"status":{"phase":"Pending","conditions":null}}"""u8.ToArray();

    private ApiServerHost _host = null!;
    private int _createdCount;

    [GlobalSetup]
    public void Setup()
    {
        var options = new ApiServerOptions { Listen = [new IPEndPoint(IPAddress.Loopback, 0)] };
        _host = ApiServerHost.StartAsync(options, new LocalStore(), CancellationToken.None).GetAwaiter().GetResult();
        _host.Ready.GetAwaiter().GetResult();
        for (var count = 0; count < OperationCount; count++) Create();
    }

    [GlobalCleanup]
    public void Cleanup() => _host.StopAsync(CancellationToken.None).GetAwaiter().GetResult();

    [Benchmark(OperationsPerInvoke = OperationCount)]
    public int CreatePod()
    {
        var length = 0;
        for (var count = 0; count < OperationCount; count++) length += Create().Name.Length;
        return length;
    }

    [Benchmark(OperationsPerInvoke = OperationCount)]
    public int GetPod()
    {
        var length = 0;
        for (var count = 0; count < OperationCount; count++)
        {
            length += _host.Client.GetAsync(Key(count), CancellationToken.None).GetAwaiter().GetResult().Name.Length;
        }

        return length;
    }

    [Benchmark(OperationsPerInvoke = 2 * OperationCount)]
    public int PatchPodStatus()
    {
        var length = 0;
        foreach (var patch in (byte[][])[Patch, PatchBack])
        {
            for (var count = 0; count < OperationCount; count++)
            {
                length += _host.Client.PatchAsync(
                    Key(count), "status", PatchKind.Merge, patch, new WriteQuery(), default)
                    .GetAwaiter().GetResult().Name.Length;
            }
        }

        return length;
    }

    private static ResourceKey Key(int number) => new(Pod.Resource, "default", $"pod-{number:d7}");

    private ResourceObject Create()
    {
        var json = Encoding.UTF8.GetBytes($$"""
            {
              "metadata": { "name": "pod-{{_createdCount++:d7}}", "labels": { "job": "pi", "team": "a" } },
              "spec": {
                "restartPolicy": "Never",
                "containers": [{
                  "name": "main", "image": "busybox", "command": ["sh", "-c", "true"],
                  "env": [{ "name": "A", "value": "1" }],
                  "resources": { "requests": { "cpu": "100m", "memory": "64Mi" }, "limits": { "memory": "64Mi" } }
                }]
              }
            }
            """);
        return _host.Client.CreateAsync(Pod.Resource, "default", json, new WriteQuery(), default).GetAwaiter()
            .GetResult();
    }
}
