"""Questions without a model: sites() at the server, and answer() at each site."""

from .asking import Answers, Sites, sites
from .site import answer

__all__ = ["Answers", "Sites", "answer", "sites"]
