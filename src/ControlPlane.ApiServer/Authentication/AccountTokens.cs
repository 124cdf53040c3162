using ControlPlane.Api.Kinds.ServiceAccounts;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Issues tokens to in-process components, which have no <c>serviceaccounts/token</c> endpoint.</summary>
public static class AccountTokens
{
    /// <summary>Returns a token for this API that is valid until it expires or the account is deleted.</summary>
    public static string IssueFor(this TokenIssuer issuer, ServiceAccount account, TimeSpan lifetime) =>
        issuer.IssueForAccount(
            new(new ResourceKey(ServiceAccount.Resource, account.Metadata.Namespace,
                account.Metadata.Name), account.Metadata.Uid),
            [], [ServiceAccountTokens.Issuer], (long)lifetime.TotalSeconds).Token;
}
