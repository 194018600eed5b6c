namespace Membership.AspNetCore.Hybrid;

/// <summary>The keys and the tags whose entries must not be served again.</summary>
internal sealed record Removal(string[] Keys, string[] Tags)
{
    /// <summary>The tag that every entry has.</summary>
    public const string Wildcard = "*";

    public static readonly Removal Everything = new([], [Wildcard]);
}
