namespace Membership.Quorum;

/// <summary>Relates the configuration file that this node has loaded to the desired version.</summary>
public interface ILocalFileStatus
{
    /// <summary>False while the file is superseded, so that its content must not become active.</summary>
    bool IsLocalFileCurrent { get; }
}
