using System.Formats.Asn1;

namespace ControlPlane.ApiServer.Backends.Certificates;

/// <summary>The names that a CA may and may not certify (RFC 5280, 4.2.1.10).</summary>
internal sealed class NameConstraints
{
    // Bounds the work that a peer can cause.
    private const long ComparisonsMax = 250_000;

    private readonly GeneralNames _permitted;
    private readonly GeneralNames _excluded;

    public NameConstraints(AsnReader sequence)
    {
        _permitted = ReadSubtrees(sequence, 0);
        _excluded = ReadSubtrees(sequence, 1);
        sequence.ThrowIfNotEmpty();
    }

    /// <summary>False if it also constrains a type of name that is not checked, such as directory names.</summary>
    public bool IsUnderstood => !_permitted.HasOtherTypes && !_excluded.HasOtherTypes;

    /// <summary>Returns whether every name is allowed. A type without permitted names is unrestricted.</summary>
    public bool Allows(GeneralNames names) =>
        Allows(names, set => set.Dns, IsInDomain) && !names.Dns.Any(CoversExcludedName)
        && Allows(names, set => set.Addresses, IsInRange)
        && Allows(names, set => set.Emails, IsMailboxIn)
        && Allows(names, set => set.Uris, (uri, domain) => HostOf(uri) is { } host && IsInDomain(host, domain))
        && (_excluded.Uris.Count == 0 || names.Uris.All(uri => HostOf(uri) is not null));

    private bool Allows<T>(GeneralNames names, Func<GeneralNames, List<T>> ofType, Func<T, T, bool> matches)
    {
        var permitted = ofType(_permitted);
        var excluded = ofType(_excluded);
        if ((long)ofType(names).Count * (permitted.Count + excluded.Count) > ComparisonsMax) return false;
        return ofType(names).All(name => !excluded.Any(constraint => matches(name, constraint))
            && (permitted.Count == 0 || permitted.Any(constraint => matches(name, constraint))));
    }

    private bool CoversExcludedName(string name) => name.StartsWith("*.", StringComparison.Ordinal)
        && _excluded.Dns.Any(excluded => excluded.IndexOf('.') is > 0 and var dot
            && excluded.AsSpan(dot).Equals(name.AsSpan(1), StringComparison.OrdinalIgnoreCase));

    private static GeneralNames ReadSubtrees(AsnReader sequence, int number)
    {
        var names = new GeneralNames();
        var tag = new Asn1Tag(TagClass.ContextSpecific, number, isConstructed: true);
        if (!sequence.HasData || sequence.PeekTag() != tag) return names;
        var subtrees = sequence.ReadSequence(tag);
        while (subtrees.HasData) names.ReadOne(subtrees.ReadSequence());
        return names;
    }

    // A domain with a leading dot matches only its subdomains.
    private static bool IsInDomain(string name, string domain) => domain.Length == 0
        || name.Equals(domain, StringComparison.OrdinalIgnoreCase)
        || name.EndsWith(domain[0] == '.' ? domain : $".{domain}", StringComparison.OrdinalIgnoreCase);

    private static bool IsInRange(byte[] address, byte[] range) => range.Length == 2 * address.Length
        && address.Index().All(part => ((part.Item ^ range[part.Index]) & range[address.Length + part.Index]) == 0);

    private static bool IsMailboxIn(string mailbox, string constraint) => constraint.Contains('@')
        ? mailbox.Equals(constraint, StringComparison.OrdinalIgnoreCase)
        : IsInDomain(mailbox[(mailbox.LastIndexOf('@') + 1)..], constraint);

    private static string? HostOf(string uri) =>
        Uri.TryCreate(uri, UriKind.Absolute, out var parsed) && parsed.HostNameType == UriHostNameType.Dns
            ? parsed.Host : null;
}
