using System.Formats.Asn1;
using System.Net;
using System.Text;

namespace ControlPlane.ApiServer.Backends.Certificates;

/// <summary>The names of a certificate or of a name constraint, by type (RFC 5280, 4.2.1.6).</summary>
internal sealed class GeneralNames
{
    public List<string> Dns { get; } = [];

    public List<string> Emails { get; } = [];

    public List<string> Uris { get; } = [];

    /// <summary>IP addresses in network order. In a constraint, each is followed by its mask.</summary>
    public List<byte[]> Addresses { get; } = [];

    public bool HasOtherTypes { get; private set; }

    public static GeneralNames Read(AsnReader sequence)
    {
        var names = new GeneralNames();
        while (sequence.HasData) names.ReadOne(sequence);
        return names;
    }

    public void ReadOne(AsnReader reader)
    {
        var tag = reader.PeekTag();
        var value = reader.PeekContentBytes().ToArray();
        reader.ReadEncodedValue();
        switch (tag is { TagClass: TagClass.ContextSpecific, IsConstructed: false } ? tag.TagValue : -1)
        {
            case 1:
                Emails.Add(Encoding.ASCII.GetString(value));
                break;
            case 2:
                Dns.Add(Encoding.ASCII.GetString(value));
                break;
            case 6:
                Uris.Add(Encoding.ASCII.GetString(value));
                break;
            case 7:
                Addresses.Add(value);
                break;
            default:
                HasOtherTypes = true;
                break;
        }
    }

    /// <summary>Returns whether a name matches a host. A wildcard stands for the whole first label.</summary>
    public bool Covers(string host)
    {
        if (IPAddress.TryParse(host, out var address))
        {
            return Addresses.Any(one => one.Length is 4 or 16
                && new IPAddress(one).MapToIPv6().Equals(address.MapToIPv6()));
        }

        var name = host.TrimEnd('.');
        var wildcard = name.IndexOf('.') is > 0 and var dot ? $"*{name[dot..]}" : name;
        return Dns.Contains(name, StringComparer.OrdinalIgnoreCase)
            || Dns.Contains(wildcard, StringComparer.OrdinalIgnoreCase);
    }
}
