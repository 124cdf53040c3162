using System.Net;
using ControlPlane.Benchmarks.Members;
using ControlPlane.Harness;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Nemesis.DotNext;

/// <summary>A process that serves one DotNext cluster member through the etcd KV service.</summary>
internal static class DotNextServer
{
    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var directory = arguments.Word("data", "");
        var address = new DotNextAddress(arguments.Number("peer-advertise", 0));
        var state = new DotNextState(
            Directory.CreateDirectory(Path.Combine(directory, "snapshots")), arguments.Number(
                "snapshot-entries", 3000));
        await state.RestoreAsync(CancellationToken.None);
        // Use the library's durability defaults, with checksums enabled as an operator would. Use large chunks: the
        // default creates a file per 4 KiB, and with 64 KiB an entry that had a context was never applied.
        var options = new WriteAheadLog.Options
        {
            Location = Directory.CreateDirectory(Path.Combine(directory, "log")).FullName,
            ChunkSize = 16 << 20,
            HashAlgorithm = WriteAheadLog.IntegrityHashAlgorithm.XxHash3,
        };
        await using var log = new WriteAheadLog(options, state);
        await log.InitializeAsync(CancellationToken.None);
        var timeoutMs = arguments.Number("election-ms", 500);
        var configuration =
            new RaftCluster.TcpConfiguration(new IPEndPoint(IPAddress.Loopback, arguments.Number("peer-listen", 0)))
            {
                PublicEndPoint = new IPEndPoint(IPAddress.Loopback, address.Port),
                LowerElectionTimeout = timeoutMs,
                UpperElectionTimeout = 2 * timeoutMs,
                RequestTimeout = TimeSpan.FromMilliseconds(timeoutMs),
                ColdStart = false,
                ConfigurationStorage = new LoopbackMembers(arguments.Word("members", "").Split(',').Select(int.Parse)),
            };
        using var cluster = new RaftCluster(configuration) { AuditTrail = log };
        await cluster.StartAsync(CancellationToken.None);
        var app = Build(arguments.Number("etcd-listen", 0),
            new DotNextKeyService(cluster, state), new DotNextMaintenanceService(cluster, state, address));
        await app.RunAsync();
        return 0;
    }

    private static WebApplication Build(int port, DotNextKeyService keys, DotNextMaintenanceService maintenance)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(
            kestrel => kestrel.Listen(IPAddress.Loopback, port, listen => listen.Protocols = HttpProtocols.Http2));
        builder.Services.AddGrpc();
        builder.Services.AddSingleton(keys).AddSingleton(maintenance);
        var app = builder.Build();
        app.MapGrpcService<DotNextKeyService>();
        app.MapGrpcService<DotNextMaintenanceService>();
        return app;
    }
}
