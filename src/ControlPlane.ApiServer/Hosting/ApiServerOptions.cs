using System.Net;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Forms;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Security;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>The settings of an API server, which the executable decides.</summary>
public sealed record ApiServerOptions
{
    /// <summary>The addresses to listen at; port 0 is any free port.</summary>
    public required IReadOnlyList<IPEndPoint> Listen { get; init; }

    /// <summary>With its private key. Null serves plain HTTP, where only tokens identify a caller: for tests.</summary>
    public RenewableCertificate? ServerCertificate { get; init; }

    /// <summary>The CA whose client certificates are believed: CN is the user, every O a group. Null: none
    /// are.</summary>
    public X509Certificate2? ClientAuthority { get; init; }

    /// <summary>Answered at <c>/cacerts</c>, so that an agent with a join token can pin the CA.</summary>
    public string? AuthorityPem { get; init; }

    /// <summary>Bearer tokens and their holders.</summary>
    public IReadOnlyDictionary<string, Caller> Tokens { get; init; } = new Dictionary<string, Caller>();

    /// <summary>Lets agents in. Null: agents need a certificate or token from elsewhere.</summary>
    public INodeAuthority? Nodes { get; init; }

    /// <summary>Makes a link that logs a browser into the dashboard, from the host name by which the caller reaches
    /// this server. Its answer null: this server has no dashboard.</summary>
    public Func<string, Uri?> DashboardLink { get; init; } = _ => null;

    /// <summary>Web pages of other addresses that may use the live streams, such as
    /// <c>https://board.example.com</c>.</summary>
    public IReadOnlyCollection<string> AllowedOrigins { get; init; } = [];

    /// <summary>Decides what a caller may do.</summary>
    public IAuthorizer Authorizer { get; init; } = new GroupAuthorizer();

    /// <summary>Without it, YAML is answered with 415 and 406.</summary>
    public IYamlCodec? Yaml { get; init; }

    /// <summary><c>host:port</c> that agents and clients reach this server at; null: the first bound address.</summary>
    public string? AdvertisedAddress { get; init; }

    /// <summary>The tolerations that every pod gets, and the time in which agents must renew.</summary>
    public NodeLossTimes NodeLoss { get; init; } = new();

    /// <summary>The address ranges of a new cluster, or those to add to an existing one.</summary>
    public RangeSettings Ranges { get; init; } = new();

    /// <summary>The time that <see cref="ApiServerHost.StopAsync"/> gives requests to finish; watches end at
    /// once.</summary>
    public TimeSpan DrainPatience { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>A request that is no watch, log or other stream ends after this long. Shorter cuts off large lists over
    /// slow lines; longer lets clients that do not read hold their seats.</summary>
    public TimeSpan RequestDurationMax { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>Reads served at once; agents have as many of their own. Others wait, and are answered with 429 after
    /// some seconds.</summary>
    public int ReadCountMax { get; init; } = 400;

    /// <summary>The same for writes.</summary>
    public int WriteCountMax { get; init; } = 200;

    /// <summary>Takes the beats of agents, on any thread. Without an answer they renew their leases.</summary>
    public Func<NodeBeat, BeatAnswer?>? HearBeat { get; init; }

    public ResourceRegistry Registry { get; init; } = KindTable.Served;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public IdSource Ids { get; init; } = new();

    /// <summary>Null: silent.</summary>
    public ILoggerFactory? Logging { get; init; }
}
