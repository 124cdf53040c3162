namespace ControlPlane.Etcd.Client;

/// <summary>Behavior that differs between etcd versions.</summary>
internal static class EtcdVersion
{
    /// <summary>
    /// Returns true if progress responses are ordered after pending events. Older servers respond immediately, ahead of
    /// undelivered events (etcd-io/etcd#15220, fixed in 3.4.25 and 3.5.8).
    /// </summary>
    public static bool SendsProgressInOrder(string version)
    {
        var dash = version.IndexOf('-');
        if (!Version.TryParse(dash < 0 ? version : version[..dash], out var parsed)) return false;
        return (parsed.Major, parsed.Minor) switch
        {
            (3, 4) => parsed.Build >= 25,
            (3, 5) => parsed.Build >= 8,
            var newer => newer.CompareTo((3, 5)) > 0,
        };
    }
}
