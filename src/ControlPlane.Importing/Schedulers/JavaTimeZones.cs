using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Importing.Schedulers;

/// <summary>Converts the time zone IDs that Chronos and Metronome accept from Java to IANA names.</summary>
internal static partial class JavaTimeZones
{
    // The IDs of java.time.ZoneId.SHORT_IDS. EST, MST and HST have no daylight saving time there.
    private static readonly Dictionary<string, string> ShortIds = """
        ACT=Australia/Darwin AET=Australia/Sydney AGT=America/Argentina/Buenos_Aires ART=Africa/Cairo
        AST=America/Anchorage BET=America/Sao_Paulo BST=Asia/Dhaka CAT=Africa/Harare CNT=America/St_Johns
        CST=America/Chicago CTT=Asia/Shanghai EAT=Africa/Addis_Ababa ECT=Europe/Paris EST=Etc/GMT+5 HST=Etc/GMT+10
        IET=America/Indiana/Indianapolis IST=Asia/Kolkata JST=Asia/Tokyo MIT=Pacific/Apia MST=Etc/GMT+7
        NET=Asia/Yerevan NST=Pacific/Auckland PLT=Asia/Karachi PNT=America/Phoenix PRT=America/Puerto_Rico
        PST=America/Los_Angeles SST=Pacific/Guadalcanal VST=Asia/Ho_Chi_Minh
        """.Split([' ', '\n']).Select(pair => pair.Split('=')).ToDictionary(pair => pair[0], pair => pair[1]);

    /// <summary>Returns the IANA name, or the ID itself if it needs no conversion or has none.</summary>
    public static string? NameOf(string? id)
    {
        if (id is null || Offset().Match(id) is not { Success: true, Groups: var parts })
        {
            return id is null ? null : ShortIds.GetValueOrDefault(id, id);
        }

        // The signs under Etc are inverted: GMT+8 in Java is Etc/GMT-8.
        var hours = int.Parse(parts["hours"].ValueSpan, CultureInfo.InvariantCulture);
        return hours == 0 ? "UTC" : $"Etc/GMT{(parts["sign"].Value == "+" ? '-' : '+')}{hours}";
    }

    [GeneratedRegex(@"\A(GMT|UTC|UT)?(?<sign>[+-])(?<hours>[0-9]{1,2})(:?00)?\z")]
    private static partial Regex Offset();
}
