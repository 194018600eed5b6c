namespace Membership.Import;

/// <summary>The account under which the original product ran a command.</summary>
/// <param name="Group">The primary group, or null for the user's.</param>
internal sealed record ImportedAccount(string User, string? Group = null)
{
    public static ImportedAccount Root { get; } = new("root");

    /// <summary>Returns the keys <c>user</c> and <c>group</c>, or none if the default is this account.</summary>
    /// <param name="inherited">The default, if it is not root.</param>
    public List<(string Key, string Value)> ListSettings(ImportedAccount? inherited = null) =>
        this == (inherited ?? Root) ? []
        : Group is null ? [("user", ImportedConfiguration.Quote(User))]
        : [("user", ImportedConfiguration.Quote(User)), ("group", ImportedConfiguration.Quote(Group))];
}

/// <summary>A program with its arguments, and its account.</summary>
internal sealed record ImportedCommand(IReadOnlyList<string> Words, ImportedAccount Account)
{
    private const string Setpriv = "/usr/bin/setpriv";
    private const string WithPrimaryGroup = $"exec {Setpriv} --reuid=\"$0\" --regid=\"$(id -g \"$0\")\" --init-groups -- \"$@\"";

    /// <summary>Returns the account for commands that have one <c>user</c> key together: theirs, or root if they differ.</summary>
    public static ImportedAccount FindSharedAccount(IEnumerable<ImportedCommand?> commands) =>
        commands.OfType<ImportedCommand>().Select(static each => each.Account).Distinct().ToList() is [var only]
            ? only
            : ImportedAccount.Root;

    /// <summary>Returns the words to run under the result of <see cref="FindSharedAccount"/>. They change the account if needed.</summary>
    public IReadOnlyList<string> ListWordsUnder(ImportedAccount shared) =>
        Account == shared ? Words
        : Account.Group is null ? ["/bin/sh", "-c", WithPrimaryGroup, Account.User, .. Words]
        : [Setpriv, $"--reuid={Account.User}", $"--regid={Account.Group}", "--init-groups", "--", .. Words];
}
