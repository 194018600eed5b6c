namespace Membership.Cli.Run;

/// <content>The errors of <c>mbr cluster</c>.</content>
internal static partial class ErrorCatalogue
{
    public static readonly ErrorEntry RotationStopped = new("MB1842", ExitCode.BadData,
        "the key rotation is not complete: {detail}",
        "each step needs every node; the nodes keep communicating wherever the rotation has stopped",
        "remove the obstacle named above, then repeat mbr key rotate");

    public static readonly ErrorEntry ChangeWeakensCluster = new("MB1849", ExitCode.BadData,
        "nothing was changed: {detail}",
        "the change would weaken the cluster, which --refuse-weaker rules out",
        "correct the change, or leave out --refuse-weaker if you intend this");

    public static readonly ErrorEntry MalformedToken = new("MB1851", ExitCode.Usage,
        "the token is incomplete or damaged",
        "a token is one long word that begins with mbr1_, and a part of it was lost in copying",
        "copy the whole token from the output of mbr cluster invite");

    public static readonly ErrorEntry InvitationUnreachable = new("MB1852", ExitCode.TemporaryFailure,
        "the invitation at {address} does not answer: {detail}",
        "the token was used or has expired, mbr cluster invite was stopped, or a firewall blocks TCP port {port}",
        "keep mbr cluster invite running until the join is complete; after an interrupted join, invite with --node NAME or --witness");

    public static readonly ErrorEntry WrongInvitation = new("MB1853", ExitCode.Denied,
        "the key of {address} does not match the token's fingerprint, so the secret was not sent",
        "the token belongs to an earlier invitation, or another host answers at that address",
        "use the token that the running mbr cluster invite has printed");

    public static readonly ErrorEntry TokenRejected = new("MB1854", ExitCode.Denied,
        "the cluster rejected the token: {detail}",
        "a token admits only the first host that uses it",
        "run mbr cluster invite again; if mbr node list shows an unknown node, remove that node and rotate the cluster key and secrets");

    public static readonly ErrorEntry JoinFailed = new("MB1855", ExitCode.Failed,
        "the join failed: {detail}",
        "the inviting node accepted the token, but could not complete the step",
        "remove the cause, then repeat this command; the token stays valid for this host");

    public static readonly ErrorEntry InvitationExpired = new("MB1856", ExitCode.TimedOut,
        "no join was completed within {lifetime}, and the token has expired",
        "mbr cluster join was not run, was interrupted, or could not reach this host",
        "invite again; if mbr node list shows the new node without votes, add --node NAME");

    public static readonly ErrorEntry CannotListenForJoin = new("MB1857", ExitCode.InputOutput,
        "cannot listen on {address}: {detail}",
        "another invitation or program uses the port, or this host does not have the address",
        "choose another --port or --address");

    public static readonly ErrorEntry HostInUse = new("MB1858", ExitCode.Configuration,
        "this host already belongs to a cluster: {path} exists",
        "with an earlier configuration or state, the host could mix up two clusters",
        "to reuse the host, {remedy}");

    public static readonly ErrorEntry SetupFailed = new("MB1859", ExitCode.Failed,
        "{problem}",
        "this host or the cluster does not meet a condition of mbr cluster (docs/guide/changing.md)",
        "{fix}");

    public static readonly ErrorEntry OtherMember = new("MB1920", ExitCode.Configuration,
        "this host already belongs {difference}",
        "the command may be repeated only with the cluster, the name and the addresses that the host has",
        "correct the command; or, to reuse the host, first run mbr cluster leave");

    public static readonly ErrorEntry BadBackup = new("MB1921", ExitCode.BadData,
        "{file} is not a usable backup: {problem}",
        "the file is damaged or incomplete, or mbr cluster backup has not written it",
        "use another copy of the backup; nothing was changed");

    public static readonly ErrorEntry RestoreRefused = new("MB1922", ExitCode.Configuration,
        "nothing was restored, because {problem}",
        "a restore builds a new cluster, and must not mix a backup with what remains of the old one (docs/recipes/backup.md)",
        "{fix}");

    public static readonly ErrorEntry BackupLacksCheckpoints = new("MB1923", ExitCode.TemporaryFailure,
        "no backup was written: {detail}",
        "only a cluster that has quorum and can read its checkpoints knows their latest values and the operator's commands",
        "repeat the command when mbr status reports no such problem, or add --without-checkpoints");

    public static readonly ErrorEntry BackupIsPoorer = new("MB1932", ExitCode.Failed,
        "no backup was written, because it would replace the backup of {loss} in {file}",
        "the new backup lacks a part of the earlier one",
        "choose another file, or delete the earlier backup first");
}
