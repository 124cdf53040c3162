using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Codecs;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Disks;

/// <summary>
/// Stores a member's initial configuration, which is used until its log or a snapshot contains a newer one.
/// </summary>
internal static class InitialConfigurationFile
{
    private const string FileName = "initial";

    public static Configuration? Read(IStorageDirectory directory) =>
        CheckedFile.Read(directory, FileName) is { } bytes ? EntryCodec.DecodeConfiguration(bytes) : null;

    public static void Write(IStorageDirectory directory, Configuration initial) =>
        CheckedFile.Write(directory, FileName, EntryCodec.Encode(initial));
}
