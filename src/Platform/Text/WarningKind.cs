namespace Membership.Text;

/// <summary>
/// A kind of warning of <c>config check</c>, and the table of all kinds. <c>mbr explain</c> and docs/reference/problems.md explain them.
/// A kind has the name of the problem that reports the same condition in a running cluster, if there is one.
/// </summary>
/// <param name="Name">The public name: one or more lower-case words joined by hyphens.</param>
/// <param name="Meaning">The explanation, in Markdown. Links are relative to docs/reference.</param>
public sealed record WarningKind(string Name, Harm Harm, string Meaning)
{
    private static readonly List<WarningKind> Defined = [];   // filled by the initializers below, so it must stay first

    public static readonly WarningKind NoEffect = Define("no-effect", Harm.None,
        "A key has no effect with the other settings.");

    public static readonly WarningKind NotChecked = Define("not-checked", Harm.None,
        "This host or user cannot check a file or DRBD's settings. The keeper checks them before it uses them.");

    public static readonly WarningKind AlertFailing = Define(ProblemKind.AlertFailing,
        "This host lacks a program or a file that a receiver of alerts needs.");

    public static readonly WarningKind MissingOnHost = Define("missing-on-host", Harm.Outage,
        "This host lacks the key, a certificate, a secret file or a working agent.");

    public static readonly WarningKind Certificate = Define(ProblemKind.CertificateExpiring,
        "A certificate has expired.");

    public static readonly WarningKind LiteralSecret = Define("literal-secret", Harm.Outage,
        "A value looks like a reference to a secret file, or like a hidden password, but is taken literally.");

    public static readonly WarningKind AgentParameter = Define("agent-parameter", Harm.Outage,
        "A parameter of an OCF agent is deprecated, or does not match the agent's metadata. Or the agent needs `trust_stop`.");

    public static readonly WarningKind CannotServe = Define("cannot-serve", Harm.Outage,
        "A resource needs more capacity than any node has, or PostgreSQL does not listen where its copies or clients connect.");

    public static readonly WarningKind LinkAddresses = Define("link-addresses", Harm.Outage,
        "The addresses of a link are in different networks, or only some of them are loopback addresses.");

    public static readonly WarningKind ShortTiming = Define("short-timing", Harm.Outage,
        "The timing is so short that a pause gets a node fenced by dlm or Pacemaker. Or a stop can outlast the watchdog.");

    public static readonly WarningKind NoSpareVote = Define("no-spare-vote", Harm.Outage,
        "Two nodes lose quorum when either fails, or a witness only raises the votes that are needed.");

    public static readonly WarningKind FenceMissing = Define(ProblemKind.FencingNotConfigured,
        "A node cannot be fenced, so exclusive resources or writes wait for an operator if it is lost.");

    public static readonly WarningKind FenceTimeout = Define(ProblemKind.FenceTimeout,
        "A fence device's `off_within` is shorter than its agent may need.");

    public static readonly WarningKind FenceAfter = Define(ProblemKind.FenceAfter,
        "Only some fencing levels of a node have `after: off`.");

    public static readonly WarningKind FenceShared = Define(ProblemKind.FenceDeviceShared,
        "Several nodes have the same fence device.");

    public static readonly WarningKind FenceUnsafe = Define(ProblemKind.FenceUnsafe,
        "A fence device can report \"off\" while its node runs.");

    public static readonly WarningKind ResourceUnsafe = Define(ProblemKind.ResourceUnsafe,
        "A resource has [settings that can destroy a file system](mounts.md#refused-settings).");

    public static readonly WarningKind ExposedSecret = Define("exposed-secret",
        Harm.Leak.RefusedWith("a secret in mount `options`, or in a container's `arguments` other than a variable"),
        "Other users can read a secret on the command line of `mount` or of a container's runtime.");

    public static readonly WarningKind TwoNode = Define("two-node", Harm.TwoOwners.ChosenBy("`quorum.mode: two-node`"),
        "Both nodes of a pair keep quorum in a partition. Without `wait_for_all`, so does a node that starts alone.");

    public static readonly WarningKind RouterMismatch = Define(ProblemKind.RouterMismatch,
        "Another router can become the master too, because the interval is too short or the password too long.");

    public static readonly WarningKind OpenRole = Define("open-role", Harm.Leak.ChosenBy("`others` in `api.roles`"),
        "Every local user may change the cluster, and read what that role shows.");

    public static readonly WarningKind OpenPage = Define("open-page", Harm.Leak.ChosenBy("`api.page` on an address other than loopback"),
        "Anyone who can reach the node can read its metrics, and what `api.page_shows` allows.");

    /// <summary>All kinds, in the order of the table.</summary>
    public static IReadOnlyList<WarningKind> All => Defined;

    private static WarningKind Define(ProblemKind problem, string meaning) => Define(problem.Name, problem.Harm, meaning);

    private static WarningKind Define(string name, Harm harm, string meaning)
    {
        Defined.Add(new WarningKind(name, harm, meaning));
        return Defined[^1];
    }
}
