using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Parses a resourceVersion as a store revision.</summary>
internal static class RevisionNumber
{
    public static bool TryParse([NotNullWhen(true)] string? text, out long revision)
    {
        revision = 0;
        return text is not null && long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out revision);
    }
}
