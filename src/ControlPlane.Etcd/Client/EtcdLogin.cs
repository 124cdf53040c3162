namespace ControlPlane.Etcd.Client;

/// <summary>A user of etcd's own authentication.</summary>
public sealed record EtcdLogin(string User, string Password)
{
    /// <summary>Omits the password.</summary>
    public override string ToString() => User;
}
