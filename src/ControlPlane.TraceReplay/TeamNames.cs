using System.Text;

namespace ControlPlane.TraceReplay;

/// <summary>
/// Gives a team one name: the first of the spellings that differ only in case, spaces or width, or in whether the
/// accents of Latin letters are separate characters, as macOS writes them.
/// </summary>
internal sealed class TeamNames
{
    // For each combining mark, pairs of a letter and its composed form. string.Normalize needs ICU, which is not used.
    private static readonly Dictionary<char, string> Compositions = new()
    {
        ['\u0300'] = "aàeèiìoòuù",
        ['\u0301'] = "aáeéiíoóuúyýcćlĺnńrŕsśzź",
        ['\u0302'] = "aâeêiîoôuûcĉgĝhĥjĵsŝwŵyŷ",
        ['\u0303'] = "aãnñoõiĩuũ",
        ['\u0304'] = "aāeēiīoōuū",
        ['\u0306'] = "aăeĕgğiĭoŏuŭ",
        ['\u0307'] = "cċeėgġzż",
        ['\u0308'] = "aäeëiïoöuüyÿ",
        ['\u030A'] = "aåuů",
        ['\u030B'] = "oőuű",
        ['\u030C'] = "cčdďeělľnňrřsštťzž",
        ['\u0327'] = "cçgģkķlļnņrŗsştţ",
        ['\u0328'] = "aąeęiįuų",
    };

    private readonly Dictionary<string, string> _nameByKey = [];

    public string NameOf(string spelling)
    {
        var key = new StringBuilder();
        var narrow = string.Concat(
            spelling.Select(one => one is >= '\uFF01' and <= '\uFF5E' ? (char)(one - 0xFEE0) : one));
        var words = narrow.ToLowerInvariant().Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        foreach (var letter in string.Join(' ', words))
        {
            if (key.Length > 0 && Compositions.TryGetValue(letter, out var pairs)
                && pairs.IndexOf(key[^1]) is >= 0 and var at && at % 2 == 0)
            {
                key[^1] = pairs[at + 1];
            }
            else key.Append(letter);
        }

        return _nameByKey.TryAdd($"{key}", spelling) ? spelling : _nameByKey[$"{key}"];
    }
}
