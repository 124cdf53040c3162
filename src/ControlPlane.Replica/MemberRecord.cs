using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Replica;

/// <summary>
/// What a host remembers of its membership outside the store. Its existence shows that an empty store is a loss, and
/// no request for a new cluster (ADR 247).
/// </summary>
/// <param name="Member">Null if it is unknown, as is <paramref name="Cluster"/>.</param>
/// <param name="Peers">The other members.</param>
public sealed record MemberRecord(Guid? Cluster, MemberId? Member, IReadOnlyList<PeerAddress> Peers)
{
    /// <summary>Its name in a server's data directory.</summary>
    public const string FileName = "member.json";

    /// <summary>The record of a host that is known to have been a member, and nothing else.</summary>
    public static MemberRecord Unknown { get; } = new(null, null, []);

    /// <summary>Returns null if the file does not exist, and <see cref="Unknown"/> if it is damaged.</summary>
    public static MemberRecord? Read(string path)
    {
        if (!File.Exists(path)) return null;
        try
        {
            var json = JsonNode.Parse(File.ReadAllText(path));
            var peers = json?["peers"]?.AsArray() ?? [];
            return new(
                (string?)json?["cluster"] is { } cluster ? Guid.Parse(cluster) : null,
                (string?)json?["member"] is { } id ? ParseId(id) : null,
                [.. peers.Select(ParsePeer)]);
        }
        catch (Exception damaged) when (damaged is JsonException or FormatException or InvalidOperationException
            or OverflowException or ArgumentException)
        {
            return Unknown;
        }
    }

    /// <summary>Replaces the file durably, unless it is up to date.</summary>
    public void Write(string path)
    {
        var peers = Peers.Select(peer => (JsonNode)new JsonObject { ["name"] = peer.Name, ["address"] = peer.Address });
        var json = new JsonObject
        {
            ["cluster"] = Cluster?.ToString(),
            ["member"] = Member?.ToString(),
            ["peers"] = new JsonArray([.. peers]),
        };
        var text = $"{json}\n";
        if (File.Exists(path) && File.ReadAllText(path) == text) return;
        AtomicFile.Write(path, text, AtomicFile.OwnerOnly, Durability.PowerLoss);
    }

    private static MemberId ParseId(string text) =>
        new(ulong.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture));

    private static PeerAddress ParsePeer(JsonNode? json)
    {
        var address = (string?)json?["address"] ?? "";
        PeerAddress.SplitAddress(address);
        return new((string?)json?["name"] ?? "", address);
    }
}
