package access

import "github.com/reprise-run/reprise/api"

type Role = api.Role
type Scope = api.Scope
type Need = api.Need
type Subject = api.Subject

const Read = api.RoleRead
const Work = api.RoleWork
const Operate = api.RoleOperate
const Administer = api.RoleAdminister
const Backup = api.RoleBackup
const Metrics = api.RoleMetrics
const InHub = api.InHub
const Somewhere = api.Somewhere
const Everywhere = api.Everywhere
const Public = api.Public
