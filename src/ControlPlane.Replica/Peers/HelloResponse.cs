using ControlPlane.Replica.Codecs;
using MessagePack;

namespace ControlPlane.Replica.Peers;

/// <summary>The response to a <see cref="Hello"/>.</summary>
/// <param name="Rejection">
/// The reason for a rejection, or <see cref="ConnectionRejection.None"/> if the connection is accepted.
/// </param>
/// <param name="Reason">A message for the operator of the connecting member.</param>
internal sealed record HelloResponse(ConnectionRejection Rejection, string Reason)
{
    public static readonly HelloResponse Accepted = new(ConnectionRejection.None, "");

    /// <summary>
    /// The response of a member without data. Its reason is wire format and must not be reworded: peers compare it,
    /// and released ones reject a response with more fields.
    /// </summary>
    public static HelloResponse Empty(string name, IEnumerable<string> initialMembers) => new(ConnectionRejection.Empty,
        $"{name} is empty too and waits for the cluster of "
        + string.Join(", ", initialMembers.Order(StringComparer.Ordinal)));

    public byte[] Encode() => Pack.Write(this, static (ref MessagePackWriter writer, HelloResponse response) =>
    {
        writer.WriteArrayHeader(2);
        writer.Write((int)response.Rejection);
        writer.Write(response.Reason);
    });

    /// <exception cref="InvalidDataException">The data is not a valid response.</exception>
    public static HelloResponse Decode(ReadOnlyMemory<byte> data) =>
        Pack.Read(data, static (ref MessagePackReader reader) =>
    {
        Pack.Expect(ref reader, 2);
        var rejection = (ConnectionRejection)reader.ReadInt32();
        return new HelloResponse(
            Enum.IsDefined(rejection) ? rejection : ConnectionRejection.Other, Pack.ReadString(ref reader));
    });
}

internal enum ConnectionRejection
{
    None = 0,

    /// <summary>Another reason, such as a wrong address or cluster. A retry may succeed.</summary>
    Other = 1,

    /// <summary>The caller was permanently removed from the cluster.</summary>
    Removed = 2,

    /// <summary>The caller's disk ID has changed, so it has lost its data.</summary>
    DataLost = 3,

    /// <summary>The caller's binary is below the cluster's version floor.</summary>
    BinaryTooOld = 4,

    /// <summary>No member with this name or address has been added yet.</summary>
    NotAdded = 5,

    /// <summary>The receiver has no data either, and is waiting for its cluster.</summary>
    Empty = 6,

    /// <summary>The member has moved to another address than the caller's.</summary>
    Moved = 7,
}
