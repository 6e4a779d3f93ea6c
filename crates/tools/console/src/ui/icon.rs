//! The icons. They are Lucide's (ISC licence), and always stand beside a word or have a label.

use maud::{Markup, PreEscaped, Render, html};

/// An icon in the size and colour of its text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Icon {
    Overview,
    Topics,
    Groups,
    Schemas,
    Nodes,
    Transactions,
    Mirrors,
    Access,
    Good,
    Warning,
    Bad,
    Info,
    Search,
    Copy,
    Close,
    Plus,
    Menu,
    Lock,
    Inbox,
    Left,
    Right,
    SignOut,
    Unplug,
    Trash,
    Eraser,
    Pencil,
    Download,
    Link,
    Send,
    Reset,
    Live,
    Crown,
    Balance,
    Maintenance,
}

impl Render for Icon {
    fn render(&self) -> Markup {
        let icon = match self {
            Self::Overview => icondata_lu::LuLayoutDashboard,
            Self::Topics => icondata_lu::LuLayers,
            Self::Groups => icondata_lu::LuUsers,
            Self::Schemas => icondata_lu::LuBraces,
            Self::Nodes => icondata_lu::LuServer,
            Self::Transactions => icondata_lu::LuArrowLeftRight,
            Self::Mirrors => icondata_lu::LuFlipHorizontal2,
            Self::Access => icondata_lu::LuKeyRound,
            Self::Good => icondata_lu::LuCircleCheck,
            Self::Warning => icondata_lu::LuTriangleAlert,
            Self::Bad => icondata_lu::LuOctagonX,
            Self::Info => icondata_lu::LuInfo,
            Self::Search => icondata_lu::LuSearch,
            Self::Copy => icondata_lu::LuCopy,
            Self::Close => icondata_lu::LuX,
            Self::Plus => icondata_lu::LuPlus,
            Self::Menu => icondata_lu::LuMenu,
            Self::Lock => icondata_lu::LuLock,
            Self::Inbox => icondata_lu::LuInbox,
            Self::Left => icondata_lu::LuChevronLeft,
            Self::Right => icondata_lu::LuChevronRight,
            Self::SignOut => icondata_lu::LuLogOut,
            Self::Unplug => icondata_lu::LuUnplug,
            Self::Eraser => icondata_lu::LuEraser,
            Self::Trash => icondata_lu::LuTrash2,
            Self::Pencil => icondata_lu::LuPencil,
            Self::Download => icondata_lu::LuDownload,
            Self::Link => icondata_lu::LuLink,
            Self::Send => icondata_lu::LuSend,
            Self::Reset => icondata_lu::LuRotateCcw,
            Self::Live => icondata_lu::LuRadio,
            Self::Crown => icondata_lu::LuCrown,
            Self::Balance => icondata_lu::LuScale,
            Self::Maintenance => icondata_lu::LuWrench,
        };
        html! { svg.icon viewBox="0 0 24 24" aria-hidden="true" { (PreEscaped(icon.data)) } }
    }
}
