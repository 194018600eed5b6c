using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>The record, output pipes, log and clock that the keeper provides to the resource object of one run.</summary>
/// <param name="IsExclusive">Returns the current exclusive flag, which a reload can change without a restart. Does not block.</param>
/// <param name="GetExpiryPolicy">Returns the current policy, or null if the run ends with the lease. Does not block.</param>
/// <param name="MarkerVariable">The environment variable, as NAME=VALUE, by which the processes of this run are found.</param>
/// <param name="OpenOutput">Opens the pipe whose content goes to the resource's log file.</param>
/// <param name="OpenCommandOutput">Opens a pipe for the output of a query. The argument is a word that names its purpose.</param>
/// <param name="Log">Writes a line about this resource to the keeper's log.</param>
/// <param name="HideSecrets">Returns a message without the secrets of this run. Reads their files.</param>
internal sealed record RunContext(
    StoredRun Record,
    HoldFlag Hold,
    Func<bool> IsExclusive,
    Func<LeaseExpiryPolicy?> GetExpiryPolicy,
    string MarkerVariable,
    Func<ResourceOutputPipe> OpenOutput,
    Func<string, CommandOutputPipe> OpenCommandOutput,
    Action<string> Log,
    Func<string, string> HideSecrets,
    Func<uint, string> GetNodeName,
    TimeProvider Time);
