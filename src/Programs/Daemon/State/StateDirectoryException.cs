namespace Membership.Daemon.State;

/// <summary>Thrown when the state directory cannot be used. The daemon prints the message and exits with the given code.</summary>
/// <remarks>
/// Exit code 65 means that the directory is locked by another daemon or its content is unreadable. Exit code 74 means an I/O error.
/// </remarks>
internal sealed class StateDirectoryException(int exitCode, string message) : DaemonStartException(exitCode, message);
