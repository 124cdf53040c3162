using System.Net;
using ControlPlane.Etcd.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;

namespace ControlPlane.Nemesis.Targets;

/// <summary>
/// A process that serves one store member through the etcd API only. Starts much faster than a full server.
/// </summary>
internal static class ServedMember
{
    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        await using var store = await ReplicaHost.OpenAsync(
            new ReplicaOptions
            {
                Name = arguments.Word("name", ""),
                DataDirectory = arguments.Word("data", ""),
                PeerListen = arguments.Word("peer-listen", ""),
                PeerAdvertise = arguments.Word("peer-advertise", ""),
                InitialCluster = arguments.Word("initial-cluster", "") is { Length: > 0 } list
                    ? PeerAddress.ParseList(list) : [],
                IsNewCluster = arguments.Word("initial-cluster-state", "") == "new",
                Join = arguments.Word("join", "") is { Length: > 0 } others ? PeerAddress.ParseList(others) : [],
                JoinTimeout = TimeSpan.FromMinutes(1),
                SnapshotEntries = arguments.Number("snapshot-entries", 500),
                KeptEntries = arguments.Number("snapshot-entries", 500) / 4,
                Logger = new LineLogger(Console.Error.WriteLine),
            },
            CancellationToken.None);
        await using var endpoint = await EtcdHost.StartAsync(
            new EtcdHostOptions
            {
                Listen = IPEndPoint.Parse(arguments.Word("etcd-listen", "")),
                ProgressInterval = TimeSpan.FromSeconds(2),
            },
            store, store, CancellationToken.None);
        Console.WriteLine("ready");
        Console.WriteLine(await store.Expelled);
        return 3;
    }
}
