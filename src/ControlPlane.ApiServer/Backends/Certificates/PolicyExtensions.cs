using System.Formats.Asn1;

namespace ControlPlane.ApiServer.Backends.Certificates;

/// <summary>A certificate's policies, and what it requires of those below it (RFC 5280, 6.1).</summary>
internal sealed class PolicyExtensions
{
    private const string AnyPolicy = "2.5.29.32.0";

    private readonly HashSet<string> _policies = [];
    private readonly List<(string Issuer, string Subject)> _mappings = [];

    // Each is the number of further certificates after which the rule applies.
    private int _requireExplicit = int.MaxValue;
    private int _inhibitMapping = int.MaxValue;
    private int _inhibitAny = int.MaxValue;

    /// <summary>Returns false if a CA requires an explicit policy and none is valid for the whole chain.</summary>
    /// <param name="chain">From the leaf to the trust anchor, whose own extensions do not count.</param>
    public static bool AreSatisfied(IReadOnlyList<ParsedCertificate> chain)
    {
        HashSet<string> valid = [AnyPolicy];
        var untilExplicit = int.MaxValue;
        var untilNoMapping = int.MaxValue;
        var untilNoAny = int.MaxValue;
        for (var index = chain.Count - 2; index >= 0; index--)
        {
            var own = chain[index].Policies;
            var isCounted = index == 0 || !chain[index].Subject.SequenceEqual(chain[index].Issuer);
            var step = isCounted ? 1 : 0;
            valid = own.Narrow(valid, allowsAny: untilNoAny > 0 || !isCounted);
            if (valid.Count == 0 && untilExplicit <= 0) return false;
            if (index > 0) valid = own.Map(valid, allowsMapping: untilNoMapping > 0);
            untilExplicit = Math.Min(untilExplicit - step, own._requireExplicit);
            untilNoMapping = Math.Min(untilNoMapping - step, own._inhibitMapping);
            untilNoAny = Math.Min(untilNoAny - step, own._inhibitAny);
        }

        return untilExplicit > 0 || valid.Count > 0;
    }

    /// <summary>Reads an extension. Returns false if it is not about policies.</summary>
    public bool Read(string? oid, AsnReader reader)
    {
        switch (oid)
        {
            case "2.5.29.32":
                var policies = reader.ReadSequence();
                while (policies.HasData) _policies.Add(policies.ReadSequence().ReadObjectIdentifier());
                return true;
            case "2.5.29.33":
                var mappings = reader.ReadSequence();
                while (mappings.HasData)
                {
                    var pair = mappings.ReadSequence();
                    _mappings.Add((pair.ReadObjectIdentifier(), pair.ReadObjectIdentifier()));
                }

                return true;
            case "2.5.29.36":
                var constraints = reader.ReadSequence();
                _requireExplicit = ReadCount(constraints, new Asn1Tag(TagClass.ContextSpecific, 0));
                _inhibitMapping = ReadCount(constraints, new Asn1Tag(TagClass.ContextSpecific, 1));
                return true;
            case "2.5.29.54":
                _inhibitAny = ReadCount(reader, Asn1Tag.Integer);
                return true;
            default:
                return false;
        }
    }

    private static int ReadCount(AsnReader reader, Asn1Tag tag) =>
        reader.HasData && reader.PeekTag() == tag && reader.TryReadInt32(out var count, tag) && count >= 0
            ? count : int.MaxValue;

    private HashSet<string> Narrow(HashSet<string> valid, bool allowsAny)
    {
        var kept = _policies.Where(one => one != AnyPolicy && (valid.Contains(one) || valid.Contains(AnyPolicy)));
        return allowsAny && _policies.Contains(AnyPolicy) ? [.. kept, .. valid] : [.. kept];
    }

    private HashSet<string> Map(HashSet<string> valid, bool allowsMapping)
    {
        var mapped = _mappings.Where(one => allowsMapping && (valid.Contains(one.Issuer) || valid.Contains(AnyPolicy)));
        return [.. valid.Except(_mappings.Select(one => one.Issuer)), .. mapped.Select(one => one.Subject)];
    }
}
