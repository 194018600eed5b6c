using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>The condition of a resource that a keeper holds and that is not running normally.</summary>
/// <remarks>The numbers are part of the replicated state.</remarks>
[JsonConverter(typeof(JsonStringEnumConverter<Trouble>))]
public enum Trouble : byte
{
    /// <summary>The keeper cannot determine whether the resource is running.</summary>
    [JsonStringEnumMemberName("unknown")]
    Unknown = 1,

    /// <summary>The resource is being restarted outside the cluster, by its service manager or by hand.</summary>
    [JsonStringEnumMemberName("starting")]
    Starting = 2,

    /// <summary>The resource has failed and has not stopped completely yet.</summary>
    [JsonStringEnumMemberName("stopping")]
    Stopping = 3,

    /// <summary>The resource does not stop and needs an operator.</summary>
    [JsonStringEnumMemberName("stuck")]
    Stuck = 4,

    /// <summary>The resource is on hold and fails its health check. The keeper leaves it alone until the hold is released.</summary>
    [JsonStringEnumMemberName("check-fails-in-maintenance")]
    CheckFailsOnHold = 5,

    /// <summary>The resource is on hold and is not running. The keeper keeps its grant until the hold is released.</summary>
    [JsonStringEnumMemberName("stopped-in-maintenance")]
    StoppedOnHold = 6,

    /// <summary>The start waits while a router outside the cluster serves the address. The grant stays, and the followers stop.</summary>
    [JsonStringEnumMemberName("backup")]
    Backup = 7,

    /// <summary>The start waits, because of <see cref="KeeperCommand.Start.IdleMountPoints"/>. Nothing has been started.</summary>
    [JsonStringEnumMemberName("disk-in-use")]
    DiskInUse = 8,
}
