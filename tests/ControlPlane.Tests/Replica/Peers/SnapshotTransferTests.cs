using System.Net;
using System.Net.Sockets;
using ControlPlane.Harness;
using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Replica.Peers;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Tests.Wal.Storage;
using ControlPlane.Wal.Members;

namespace ControlPlane.Tests.Replica.Peers;

/// <summary>Tests snapshot transfers over connections that break.</summary>
public sealed class SnapshotTransferTests
{
    private static readonly Configuration Group = Configuration.Of(
        [new Member(new ReplicaId(1), "s1", "a:1"), new Member(new ReplicaId(2), "s2", "a:2")]);

    [Fact]
    public async Task An_interrupted_transfer_resumes_at_its_offset()
    {
        using var sender = new Side(value: 1);
        using var receiver = new Side();
        var cut = await TransferAsync(sender, receiver, sentBytesMax: 700_000);
        Assert.Null(cut.Received);

        var rest = await TransferAsync(sender, receiver);

        Assert.Equal(sender.State.View.StateHash, rest.Received!.State.View.StateHash);
        // Only the data that was in flight when the connection broke is resent.
        Assert.InRange(rest.SentBytes, 1, sender.FileLength - 400_000);
    }

    [Fact]
    public async Task A_different_file_restarts_the_transfer()
    {
        using var sender = new Side(value: 1);
        using var other = new Side(value: 2);
        using var receiver = new Side();
        await TransferAsync(sender, receiver, sentBytesMax: 700_000);

        var whole = await TransferAsync(other, receiver);

        Assert.Equal(other.State.View.StateHash, whole.Received!.State.View.StateHash);
        Assert.True(whole.SentBytes > other.FileLength);
    }

    [Fact]
    public async Task A_new_leader_resumes_the_transfer_of_an_identical_file()
    {
        using var sender = new Side(value: 1);
        using var next = new Side(value: 1);
        using var receiver = new Side();
        await TransferAsync(sender, receiver, sentBytesMax: 700_000);

        var rest = await TransferAsync(next, receiver);

        Assert.NotNull(rest.Received);
        Assert.InRange(rest.SentBytes, 1, next.FileLength - 400_000);
    }

    private static async Task<(ReceivedSnapshot? Received, long SentBytes)> TransferAsync(
        Side from, Side to, long sentBytesMax = long.MaxValue)
    {
        using var deadline = TestTimeout.CreateSource();
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint, deadline.Token);
        using var server = await listener.AcceptTcpClientAsync(deadline.Token);
        await using var line = new BreakingStream(client.GetStream(), sentBytesMax);

        async Task SendAsync()
        {
            using var snapshot = from.Disk.OpenSnapshot(from.Mark);
            try
            {
                await SnapshotTransfer.SendAsync(
                    line, new InstallSnapshot(new ReplicaId(1), new ReplicaId(2), new Term(2), from.Mark), snapshot,
                    static _ => { }, deadline.Token);
            }
            finally
            {
                client.Close();
            }
        }

        var sending = SendAsync();
        ReceivedSnapshot? received = null;
        try
        {
            received = await SnapshotTransfer.ReceiveAsync(
                server.GetStream(), to.Disk, to.PartialSnapshots, deadline.Token);
            await SnapshotTransfer.ConfirmAsync(server.GetStream(), deadline.Token);
        }
        catch (Exception broken) when (broken is InvalidDataException or IOException)
        {
            await Assert.ThrowsAsync<IOException>(() => sending);
        }

        if (received is not null) await sending;
        return (received, line.SentBytes);
    }

    /// <summary>One member's disk. It is empty, or has a state of about 1.2 MB that depends on <c>value</c>.</summary>
    private sealed class Side : IDisposable
    {
        private readonly MemberStorage _storage = MemberStorage.Open(new FakeDisk());

        public Side(byte? value = null)
        {
            Disk = new MemberDisk(_storage);
            PartialSnapshots = new PartialSnapshotCache(Disk);
            if (value is not { } filling) return;
            for (ulong index = 1; index <= 40; index++) State.Apply(EntryAt(index, filling));
            Disk.Save(State.CaptureImage(Mark));
            using var snapshot = Disk.OpenSnapshot(Mark);
            FileLength = snapshot.FileLength;
        }

        public SnapshotMetadata Mark { get; } = new(new LogIndex(40), new Term(2), Group);

        public MemberDisk Disk { get; }

        public PartialSnapshotCache PartialSnapshots { get; }

        public ReplicaState State { get; } = new();

        public long FileLength { get; }

        public void Dispose()
        {
            PartialSnapshots.Dispose();
            _storage.Dispose();
        }

        private static Entry EntryAt(ulong index, byte filling)
        {
            var value = new byte[30_000];
            Array.Fill(value, filling);
            var put = new Transaction([], [new Operation.Put(BitConverter.GetBytes(index), value, LeaseId.None)], []);
            return new Entry(
                new Term(2), new LogIndex(index), EntryKind.Command,
                ProposalCodec.Encode(
                    new ControlPlane.Replica.MemberId(1), 1, 1,
                    [new NumberedCommand(index, CommandCodec.Encode(put))]));
        }
    }

    /// <summary>A connection that breaks after a given number of bytes.</summary>
    private sealed class BreakingStream(Stream inner, long sentBytesMax) : Stream
    {
        public long SentBytes { get; private set; }

        public override bool CanRead => true;

        public override bool CanSeek => false;

        public override bool CanWrite => true;

        public override long Length => throw new NotSupportedException();

        public override long Position
        {
            get => throw new NotSupportedException();
            set => throw new NotSupportedException();
        }

        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            SentBytes += buffer.Length;
            if (SentBytes > sentBytesMax) throw new IOException("the line broke");
            await inner.WriteAsync(buffer, cancellationToken);
        }

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            inner.ReadAsync(buffer, cancellationToken);

        public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

        public override void Flush() => inner.Flush();

        public override int Read(byte[] buffer, int offset, int count) => inner.Read(buffer, offset, count);

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();
    }
}
