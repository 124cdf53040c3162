using System.Globalization;

namespace ControlPlane.Agent.Linux;

internal readonly record struct ProcessEntry(int Id, char State, int Parent, int Session);

/// <summary>Reads processes and threads from <c>/proc</c>, while they start and exit.</summary>
internal static class ProcessTable
{
    /// <summary>Returns null if it has exited.</summary>
    public static ProcessEntry? Read(int id)
    {
        // The name is in parentheses, and can have any character.
        var line = ReadFile(id, "stat");
        if (line[(line.LastIndexOf(')') + 1)..].Split(' ', 6) is not [_, [var state], var parent, _, var session, _])
        {
            return null;
        }

        return new ProcessEntry(id, state, Parse(parent), Parse(session));
    }

    /// <summary>Returns "" if it has exited, or the file is not readable.</summary>
    public static string ReadFile(int id, string name)
    {
        try
        {
            return File.ReadAllText($"/proc/{id}/{name}");
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    /// <summary>
    /// Returns the processes of containers, without this process's children: the leaders, their sessions, their
    /// descendants, and all that share a PID namespace or a pod's cgroup with those, as daemons and exec sessions do.
    /// </summary>
    public static List<int> FindMembers(IReadOnlyCollection<int> leaders, IReadOnlyCollection<string> podUids)
    {
        if (leaders.Count == 0) return [];
        var all = Directory.GetDirectories("/proc").Select(path => Path.GetFileName(path))
            .Where(name => char.IsAsciiDigit(name[0])).Select(name => Read(Parse(name))).OfType<ProcessEntry>()
            .ToList();
        var children = all.ToLookup(process => process.Parent);
        var members = all.FindAll(process => leaders.Contains(process.Id) || leaders.Contains(process.Session));
        var known = members.Select(process => process.Id).ToHashSet();
        for (var index = 0; index < members.Count; index++)
        {
            members.AddRange(children[members[index].Id].Where(child => known.Add(child.Id)));
        }

        var own = NamespaceOf(Environment.ProcessId);
        var namespaces = known.Select(NamespaceOf).Where(inode => inode is not null && inode != own).ToHashSet();
        var cgroups = known.Select(id => ReadFile(id, "cgroup")).Where(paths => podUids.Any(paths.Contains))
            .ToHashSet();
        return
        [
            .. from process in all
               where process.Parent != Environment.ProcessId && process.Id != Environment.ProcessId
               where known.Contains(process.Id) || namespaces.Contains(NamespaceOf(process.Id))
                   || cgroups.Contains(ReadFile(process.Id, "cgroup"))
               select process.Id,
        ];
    }

    private static long? NamespaceOf(int id)
    {
        var descriptor = FileSyscalls.Open($"/proc/{id}/ns/pid", FileSyscalls.PathOnly);
        if (descriptor < 0) return null;
        var inode = FileSyscalls.StatusOf(descriptor, "")?.Inode;
        _ = Native.Close(descriptor);
        return inode;
    }

    private static int Parse(string number) => int.Parse(number, CultureInfo.InvariantCulture);
}
