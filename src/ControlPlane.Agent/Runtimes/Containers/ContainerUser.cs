using System.Collections.Immutable;
using System.Globalization;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>The user that a container runs as.</summary>
/// <param name="Groups">The supplementary groups.</param>
/// <param name="Home">The home directory, for <c>$HOME</c>.</param>
internal sealed record ContainerUser(uint User, uint Group, ImmutableArray<uint> Groups, string Home)
{
    /// <summary>Resolves a user against an image's passwd and group files.</summary>
    /// <param name="name"><c>user</c>, <c>uid</c>, <c>user:group</c> or <c>uid:gid</c>. Empty means root.</param>
    /// <param name="group">A GID that overrides the one from the name or the passwd file, or null.</param>
    /// <param name="users">The content of <c>/etc/passwd</c>, or null.</param>
    /// <param name="groups">The content of <c>/etc/group</c>, or null.</param>
    /// <exception cref="FormatException">The user or group is not defined in the image.</exception>
    public static ContainerUser Resolve(string name, uint? group, string? users, string? groups)
    {
        var (user, groupName) = name.Split(':', 2) is [var before, var after] ? (before, after) : (name, "");
        if (user.Length == 0) user = "0";
        var number = Number(user);
        var entry = Lines(users, 6).FirstOrDefault(
            fields => number is { } wanted ? Number(fields[2]) == wanted : fields[0] == user);
        if (entry is null && number is null)
        {
            throw new FormatException($"unable to find user {user}: no matching entries in passwd file");
        }

        var chosen = group;
        if (chosen is null && groupName.Length > 0)
        {
            chosen = Number(groupName)
                ?? Lines(groups, 3).Where(fields => fields[0] == groupName).Select(fields => Number(fields[2]))
                    .FirstOrDefault()
                ?? throw new FormatException($"unable to find group {groupName}: no matching entries in group file");
        }

        // Use the primary group from passwd, as login does. As in Docker, an unknown UID gets GID 0.
        var first = chosen ?? (entry is null ? 0 : Number(entry[3]) ?? 0);
        var others = entry is null ? [] : Lines(groups, 4).Where(fields => fields[3].Split(',').Contains(entry[0]))
            .Select(fields => Number(fields[2])).OfType<uint>().Where(other => other != first).Distinct();
        var home = entry?[5] is { Length: > 0 } known ? known : "/";
        return new(number ?? Number(entry![2]) ?? 0, first, [.. others], home);
    }

    private static IEnumerable<string[]> Lines(string? text, int fieldCount) =>
        (text ?? "").Split('\n').Select(line => line.TrimEnd('\r').Split(':')).Where(
            fields => fields.Length >= fieldCount);

    private static uint? Number(string text) =>
        uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}
