using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ServiceAccounts;

internal sealed class ServiceAccountRules : KindRules
{
    public override bool IsDeletionAnsweredWithObject => true;

    public override void Default(JsonObject document)
    {
        foreach (var secret in document.Items("secrets"))
        {
            foreach (var field in secret.Select(member => member.Key).Except(["name"]).ToList()) secret.Remove(field);
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Count("secrets"), Cell.Age(document, now)];
}
