using System.ComponentModel;
using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The CA that issues the ingress's certificates, from the annotations of the built-in class.</summary>
/// <param name="Authorities">The PEM certificates that verify the directory, or null for the system's.</param>
/// <param name="OrdersPerDay">The budget of each namespace.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AcmeSettings(string Directory, string? Email, string? Authorities, int OrdersPerDay)
{
    public const string DirectoryAnnotation = "controlplane.dev/acme-directory",
        EmailAnnotation = "controlplane.dev/acme-email", AuthoritiesAnnotation = "controlplane.dev/acme-ca",
        BudgetAnnotation = "controlplane.dev/acme-orders-per-day";

    private const int OrdersPerDayDefault = 20, OrdersPerDayMax = 1000;

    /// <summary>Returns null if no administrator has set a directory.</summary>
    public static AcmeSettings? Of(IEnumerable<IngressClassView> classes)
    {
        var given = classes.FirstOrDefault(one => one is { IsBuiltIn: true, Metadata.Name: BuiltInIngress.ClassName })
            ?.Metadata.Annotations;
        return given?.GetValueOrDefault(DirectoryAnnotation) is not { } directory || !IsHttpsUrl(directory) ? null
            : new(directory, given.GetValueOrDefault(EmailAnnotation), given.GetValueOrDefault(AuthoritiesAnnotation),
                ParseBudget(given.GetValueOrDefault(BudgetAnnotation)) ?? OrdersPerDayDefault);
    }

    public static bool IsHttpsUrl(string? text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && url is { Scheme: "https", UserInfo: "" };

    /// <summary>Returns an empty collection if the text has no valid certificate.</summary>
    public static X509Certificate2Collection ParseAuthorities(string? pem)
    {
        try
        {
            var authorities = new X509Certificate2Collection();
            authorities.ImportFromPem(pem);
            return authorities;
        }
        catch (CryptographicException)
        {
            return [];
        }
    }

    internal static void Validate(ObjectCheck ingressClass)
    {
        Check(DirectoryAnnotation, IsHttpsUrl, "must be the https:// URL of an ACME directory");
        Check(EmailAnnotation, text => text.Split('@') is [[_, ..], [_, ..]] && !text.AsSpan().ContainsAny(" ,?:\n"),
            "must be one email address, such as admin@shop.example");
        Check(AuthoritiesAnnotation, text => ParseAuthorities(text).Count > 0, "must be the content of a PEM file");
        Check(BudgetAnnotation, text => ParseBudget(text) is not null, $"must be a number from 1 to {OrdersPerDayMax}");

        void Check(string key, Func<string, bool> isValid, string remedy) => ingressClass.Annotation(key, text =>
        {
            var isBuiltIn = ingressClass.Text("metadata", "name") == BuiltInIngress.ClassName;
            if (!isBuiltIn) return $"must be set on the IngressClass {BuiltInIngress.ClassName}";
            return isValid(text) ? null : remedy;
        });
    }

    private static int? ParseBudget(string? text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count)
        && count is >= 1 and <= OrdersPerDayMax ? count : null;
}
