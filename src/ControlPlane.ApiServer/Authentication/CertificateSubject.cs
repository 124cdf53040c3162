using System.Collections.Immutable;
using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>The identity in an X.509 subject. As in Kubernetes, CN is the user and each O is a group.</summary>
/// <param name="User">Empty if the subject has no CN.</param>
internal sealed record CertificateSubject(string User, ImmutableArray<string> Groups)
{
    private const string CommonName = "2.5.4.3", Organization = "2.5.4.10";

    /// <exception cref="FormatException">The subject is malformed.</exception>
    public static CertificateSubject Of(X500DistinguishedName subject)
    {
        var user = "";
        var groups = ImmutableArray.CreateBuilder<string>();
        try
        {
            // Go writes several groups as one multi-valued RDN, which X500DistinguishedName cannot enumerate.
            for (var names = new AsnReader(subject.RawData, AsnEncodingRules.BER).ReadSequence(); names.HasData;)
            {
                for (var set = names.ReadSetOf(); set.HasData;)
                {
                    var attribute = set.ReadSequence();
                    var type = attribute.ReadObjectIdentifier();
                    if (type is not (CommonName or Organization)) continue;
                    var value = attribute.ReadCharacterString((UniversalTagNumber)attribute.PeekTag().TagValue);
                    if (type == CommonName) user = value;
                    else groups.Add(value);
                }
            }
        }
        catch (Exception malformed) when (malformed is AsnContentException or ArgumentException)
        {
            throw new FormatException($"the subject is malformed: {malformed.Message}", malformed);
        }

        return new(user, groups.DrainToImmutable());
    }

    public X500DistinguishedName ToName()
    {
        var subject = new X500DistinguishedNameBuilder();
        foreach (var group in Groups) subject.AddOrganizationName(group);
        subject.AddCommonName(User);
        return subject.Build();
    }
}
