using Membership.Namespaces;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>
/// A fault to inject into a running cluster, with the problem that <c>mbr status</c> must report and the steps to repair it.
/// </summary>
/// <param name="Name">A unique description of the fault.</param>
/// <param name="Inject">Injects the fault.</param>
/// <param name="ExpectedKeywords">The keywords that a single problem text must contain to identify the cause and the node.</param>
internal sealed record FaultScenario(string Name, Func<DebianLab, Task> Inject, params string[] ExpectedKeywords)
{
    /// <summary>
    /// The node on which <c>mbr status</c> must show the problem. It stands for a node that the operator can still reach.
    /// </summary>
    public string ObserverNodeName { get; init; } = "n2";

    /// <summary>
    /// A repair that the suggested command cannot do, such as reconnecting a cable or freeing disk space. It runs first. Null if the
    /// command is enough.
    /// </summary>
    public Func<DebianLab, Task>? ManualRepair { get; init; }

    /// <summary>Checks the output of further commands while the problem is reported, or null.</summary>
    public Action<DebianLab>? CheckWhileReported { get; init; }

    /// <summary>True if the suggested command must also run after the manual repair.</summary>
    public bool NeedsSuggestedCommand { get; init; }

    /// <summary>A part of the suggested command, if that depends on a periodic check which can end after the first report.</summary>
    public string ExpectedCommand { get; init; } = "";

    /// <summary>A final step after the problem has disappeared, such as booting a host that stayed off while its services moved.</summary>
    public Func<DebianLab, Task>? FinalRepair { get; init; }

    /// <summary>True if the service goes down and recovers automatically, before an operator could read the status.</summary>
    public bool RecoversAutomatically { get; init; }

    /// <summary>True if the service is expected to be down while the fault lasts.</summary>
    public bool ExpectsOutage { get; init; }

    public static Func<DebianLab, Task> Do(Action<DebianLab> step) => lab => Task.Run(() => step(lab));

    /// <summary>Returns a step that runs a shell command on a host.</summary>
    public static Func<DebianLab, Task> RunOn(string hostName, string line) => Do(lab => lab.Run(hostName, line));

    /// <summary>Returns a step that cuts a host's power.</summary>
    public static Func<DebianLab, Task> PowerOff(string hostName) => Do(lab => lab.PowerOff(hostName));

    /// <summary>Returns a step that powers a host on.</summary>
    public static Func<DebianLab, Task> PowerOn(string hostName) => Do(lab => lab.PowerOn(hostName));
}
