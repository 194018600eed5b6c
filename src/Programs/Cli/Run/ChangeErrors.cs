using Membership.Changes;
using Membership.Client;

namespace Membership.Cli.Run;

/// <summary>Translates the failures of edits and changes into errors from the catalogue.</summary>
internal static class ChangeErrors
{
    /// <summary>Returns the catalogue error for a failure of a command, a change or a daemon call. Returns null for any other.</summary>
    public static CliException? Translate(Exception failure, CommandContext context) => failure switch
    {
        CliException known => known,
        MembershipException call => DaemonErrors.Translate(call, context.Socket),
        ChangeException change => Translate(change, $"{context.ClientName} --help"),
        _ => null,
    };

    /// <param name="help">The command that explains the arguments.</param>
    public static CliException Translate(ChangeException failure, string help)
    {
        var (detail, subject) = (failure.Message.ReplaceLineEndings(" "), failure.Subject);
        return new CliException(
            GetEntry(failure.Error), failure.InnerException, ("help", help), ("file", subject), ("node", subject), ("resource", subject),
            ("version", subject), ("problem", detail), ("names", detail), ("discard", detail), ("detail", detail));
    }

    /// <summary>Fails a command that an absent node has missed.</summary>
    public static void ThrowIfMissed(MissedCommand? missed)
    {
        if (missed is not null) throw new CliException(ErrorCatalogue.CommandMissedNodes, ("detail", missed), ("node", missed.Nodes[0]));
    }

    private static ErrorEntry GetEntry(ChangeError error) => error switch
    {
        ChangeError.BadArgument => ErrorCatalogue.InvalidCommandLine,
        ChangeError.CannotEdit => ErrorCatalogue.CannotEditConfiguration,
        ChangeError.EditRejected => ErrorCatalogue.ConfigurationEditRejected,
        ChangeError.NoSuchNode => ErrorCatalogue.NoSuchNode,
        ChangeError.NoSuchResource => ErrorCatalogue.NoSuchResource,
        ChangeError.NoSuchVersion => ErrorCatalogue.NoSuchVersion,
        ChangeError.NotManaged => ErrorCatalogue.NotManaged,
        ChangeError.RootRequired => ErrorCatalogue.LocalRootRequired,
        ChangeError.PendingEdit => ErrorCatalogue.FileEditedByHand,
        ChangeError.Invalid => ErrorCatalogue.ProposedConfigurationInvalid,
        ChangeError.Refused => ErrorCatalogue.ConfigurationRefused,
        ChangeError.Weaker => ErrorCatalogue.ChangeWeakensCluster,
        ChangeError.Conflict => ErrorCatalogue.ConfigurationConflict,
        ChangeError.OutcomeUnknown => ErrorCatalogue.ApplyOutcomeUnknown,
        ChangeError.NotActive => ErrorCatalogue.ApplyTimedOut,
        ChangeError.RotationStopped => ErrorCatalogue.RotationStopped,
        _ => throw new System.Diagnostics.UnreachableException($"unknown error {error}"),
    };
}
