using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Client.Logging;
using ControlPlane.Etcd.Client;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Hosting;

/// <summary>The store that a server runs on: either the embedded Raft store or an external etcd.</summary>
/// <param name="Store">The interface that the layers above use.</param>
/// <param name="Member">
/// The same store as a Raft member. Null with an external etcd, whose membership its operator manages.
/// </param>
internal sealed record OpenedStore(IReplicatedStore Store, ReplicaHost? Member) : IAsyncDisposable
{
    private static readonly Task<string> Never = new TaskCompletionSource<string>().Task;

    /// <summary>
    /// Completes with the reason when this member is removed from its cluster. Never completes with an external etcd.
    /// </summary>
    public Task<string> Expelled => Member?.Expelled ?? Never;

    /// <summary>The ID of the Raft or etcd cluster. A restore changes it, but it is not unique.</summary>
    public string Id => Member?.State.Cluster.ToString() ?? $"{((EtcdStore)Store).ClusterId:x}";

    /// <exception cref="UserException">
    /// The data directory or a credentials file is unusable, or a port is in use. The message gives the next step.
    /// </exception>
    public static async Task<OpenedStore> OpenAsync(
        ServerSettings settings, PkiDirectory identity, ConsoleLog log, CancellationToken cancellationToken)
    {
        if (settings.Etcd is { } etcd)
        {
            return new OpenedStore(await EtcdStore.OpenAsync(OptionsOf(settings, etcd, log), cancellationToken), null);
        }

        var member = await OpenMemberAsync(settings, identity, log, cancellationToken);
        return new OpenedStore(member, member);
    }

    public ValueTask DisposeAsync() => ((IAsyncDisposable)Store).DisposeAsync();

    private static async Task<ReplicaHost> OpenMemberAsync(
        ServerSettings settings, PkiDirectory identity, ConsoleLog log, CancellationToken cancellationToken)
    {
        if (settings.IsNewCluster && Directory.Exists(Path.Combine(settings.DataDirectory, "store")))
        {
            log.LogWarning(
                "--initial-cluster-state new is only for a cluster's first start, and {Name} has data: remove the "
                    + "flag. If this disk were lost, the server would bootstrap an empty cluster instead of contacting "
                    + "its peers", settings.Name);
        }

        var peerListen = settings.Find(ServerFlags.PeerListen);
        var join = settings.Find(ServerFlags.Join);
        var directory = Path.Combine(settings.DataDirectory, "store");
        try
        {
            var defaults = new ReplicaOptions
            {
                Name = settings.Name,
                DataDirectory = directory,
                InitialCluster = settings.Find(ServerFlags.InitialCluster) ?? (join is null
                    ? [new PeerAddress(settings.Name, peerListen ?? "127.0.0.1:0")] : []),
                RecordPath = Path.Combine(settings.DataDirectory, MemberRecord.FileName),
                IsNewCluster = settings.IsNewCluster,
                RequiresExistingCluster = settings.Find(ServerFlags.InitialClusterState) == "existing",
                Join = join ?? [],
                PeerListen = peerListen,
                PeerAdvertise = settings.Find(ServerFlags.PeerAdvertise),
                Tls = new PeerTls(identity.PeerCertificate, identity.Trust),
                Encryption = identity.Encryption,
                Logger = log,
                ReserveSegments = 4,
                QuotaBytes = settings.FindValue(ServerFlags.Quota),
                Fatal = error => Environment.FailFast(
                    error is OutOfMemoryException ? MemoryAdvice.For(directory, ServerMemory.HeapBytes) : error.Message,
                    error),
            };
            var snapshotEntries = settings.Get(ServerFlags.SnapshotEntries);
            return await ReplicaHost.OpenAsync(defaults with
            {
                HistoryDuration = settings.Get(ServerFlags.History),
                HistoryBytes = settings.Get(ServerFlags.HistoryBytes),
                ElectionTicks = (int)(settings.Get(ServerFlags.ElectionTimeout) / defaults.Tick),
                SnapshotEntries = snapshotEntries,
                // Retaining more entries than one snapshot interval would only lengthen replay.
                KeptEntries = (int)Math.Min(defaults.KeptEntries, snapshotEntries),
            }, cancellationToken);
        }
        catch (UnusableDataDirectoryException unusable)
        {
            throw new UserException(unusable.Message);
        }
        catch (OutOfMemoryException)
        {
            throw new UserException(MemoryAdvice.For(directory, ServerMemory.HeapBytes));
        }
        catch (SocketException taken)
        {
            throw new UserException($"cannot listen for other servers on {peerListen}: {taken.Message}. "
                + "Choose another --peer-listen, or stop the process that is using it.");
        }
    }

    private static EtcdStoreOptions OptionsOf(ServerSettings settings, EtcdSettings etcd, ConsoleLog log)
    {
        var history = settings.Get(ServerFlags.History);
        return new()
        {
            Endpoints = etcd.Servers,
            Name = settings.Name,
            Address = settings.Advertise ?? settings.Listen.ToString(),
            Credentials = CredentialsOf(etcd),
            Login = etcd.Login,
            Logger = log,
            Prefix = settings.Get(ServerFlags.EtcdPrefix),
            HistoryDuration = history > TimeSpan.Zero ? history : null,
            CompactsSharedEtcd = settings.Has(ServerFlags.History),
        };
    }

    private static EtcdCredentials? CredentialsOf(EtcdSettings etcd)
    {
        if (etcd.Servers[0].Scheme != Uri.UriSchemeHttps) return null;
        var authorities = new X509Certificate2Collection();
        var reading = etcd.CaFile;
        try
        {
            if (etcd.CaFile is not null) authorities.ImportFromPem(BoundedInput.ReadText(etcd.CaFile));
            reading = etcd.CertFile;
            return new EtcdCredentials(authorities,
                etcd.CertFile is null ? null : X509Certificate2.CreateFromPem(
                    BoundedInput.ReadText(etcd.CertFile), BoundedInput.ReadText(etcd.KeyFile ?? etcd.CertFile)));
        }
        catch (Exception unusable)
            when (unusable is CryptographicException or IOException or UnauthorizedAccessException)
        {
            throw new UserException($"cannot use {reading} for etcd: {unusable.Message} Specify PEM files with "
                + "--etcd-cafile, --etcd-certfile and --etcd-keyfile.");
        }
    }
}
